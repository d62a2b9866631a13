# The source of deploy/install-managed.yaml: runs adopted CronJobs and their Jobs beside the built-in controllers.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/volcano
  - ../../components/jobs
  - ../../components/diagnosis
  - ../../components/pdb
  - ../../components/apf
  - ../../components/priority
  - ../../components/labels
patches:
  # The built-in TTL controller stays on, so ours is left out.
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: replace
        path: /spec/template/spec/containers/0/args
        value:
          - run
          - --logging-format=json
          - --controllers=*,kubernetes-job
          - --cronjob-controller=marked
          - --job-managed-by=cronjob-controller.dev/job-controller
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests/memory
        value: 128Mi
