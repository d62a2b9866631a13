# Adopts the CronJobs written to namespaces with the label cronjob-controller.dev/managed=true. Needs Kubernetes 1.36.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
  - binding.yaml
configurations:
  - names.yaml
