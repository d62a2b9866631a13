# For kubernetes-event-exporter: drops the built-in controller's false warnings about adopted CronJobs.
# Merge it into your route. This controller's own events have another component, and are kept.
route:
  drop:
    - kind: ^CronJob$
      component: ^cronjob-controller$
      reason: ^(UnexpectedJob|MissingJob|FailedDelete)$
      labels:
        cronjob-controller.dev/managed: ^true$
