# The least that runs: two replicas, their permissions on batch/v1 and on calendars, and the port for metrics. Not meant to be applied
# by itself: an overlay adds the components and names the mode with --cronjob-controller.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cronjob-controller-system
resources:
  - namespace.yaml
  - serviceaccount.yaml
  - rbac.yaml
  - calendars-rbac.yaml
  - leader-election.yaml
  - metrics-rbac.yaml
  - deployment.yaml
  - service.yaml
images:
  - name: cronjob-controller
    newTag: 0.12.0
