# Preset for EKS, GKE, AKS and other clusters whose built-in controllers stay on. See docs/start/adopt.md.
cronJobs: marked
rbac:
  jobs: true
resources:
  requests:
    memory: 128Mi
