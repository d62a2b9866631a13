# The Job controller and the one that deletes Jobs after their end: their rights, and the flag that starts them. As it is they look after
# Jobs whose spec.managedBy names them; docs/operate/job-controller.md says how to hand them all Jobs, and what must be off then.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
patches:
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --controllers=*,kubernetes-job,kubernetes-ttl-after-finished
