# The overlay observe, with a run history for Volcano's CronJobs. The permission would also allow changing their templates.
# The status is patched only to record a Job that Volcano has lost after a write of the history.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../observe
patches:
  - target:
      kind: ClusterRole
      name: ^cronjob-controller-volcano$
    patch: |-
      - op: add
        path: /rules/-
        value:
          apiGroups: ["batch.volcano.sh"]
          resources: ["cronjobs", "cronjobs/status"]
          verbs: ["patch"]
