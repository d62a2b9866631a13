# For kubernetes-event-exporter: drops the false warnings of Kubernetes' and Volcano's controllers about adopted CronJobs.
# Merge it into your route. This controller's own events have another component, and are kept.
# It needs the labels of the CronJob, so `omitLookup` must be off. UnexpectedJob for a Job made with
# `kubectl create job --from` is dropped too.
route:
  drop:
    - kind: ^CronJob$
      component: ^cronjob-controller$
      reason: ^(UnexpectedJob|MissingJob|FailedDelete)$
      labels:
        cronjob-controller.dev/managed: ^true$
    - kind: ^CronJob$
      component: ^vc-controller-manager$
      reason: ^(OrphanedJob|StaleReference|FailedDelete)$
      labels:
        cronjob-controller.dev/managed: ^true$
