# The controllers of the demo, apart from its CronJobs, which must not carry their labels.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../base
components:
  - ../../../components/volcano
  - ../../../components/diagnosis
  - ../../../components/labels
patches:
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: replace
        path: /spec/replicas
        value: 1
      - op: replace
        path: /spec/template/spec/containers/0/args
        value: ["run", "--logging-format=text", "--log-level=debug", "--cronjob-controller=all"]
