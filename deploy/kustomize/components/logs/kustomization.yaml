# Puts the error line of a failed container's log into notifications. It needs the component diagnosis.
# RBAC cannot select by owner, so this lets the controller read the log of every Pod.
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
        value: --read-logs
