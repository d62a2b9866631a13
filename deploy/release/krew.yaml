apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: cron
spec:
  shortDescription: Inspect, explain, trigger and pause CronJobs
  description: |
    Shows the health, history and next runs of Kubernetes and Volcano CronJobs,
    explains why a run did not start, and triggers or pauses runs. It uses your
    own permissions. Reading needs nothing installed in the cluster.
  caveats: |
    For shell completion, put a link to kubectl-cron on your PATH under the name
    kubectl_complete-cron (on Windows, a copy named kubectl_complete-cron.exe).
