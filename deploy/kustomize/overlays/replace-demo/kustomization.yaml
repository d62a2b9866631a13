# For a cluster on a workstation (kind, minikube): one replica, logs to read, and three CronJobs to look at.
# It runs every CronJob of the cluster, so the built-in controller must be off.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - controller
  - cronjobs.yaml
