apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: cronjob-controller
value: 100000000
description: Keeps cronjob-controller running when nodes are full. Its CronJobs do not run while it is down.
