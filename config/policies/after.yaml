# All three are due together. Each starts once those before it have succeeded.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: extract
spec:
  schedule: "*/5 * * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    metadata:
      annotations:
        sandbox.cronjob-controller.dev/duration: 1m
    spec:
      activeDeadlineSeconds: 600
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, extract]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: clean
  annotations:
    cronjob-controller.dev/after: extract
spec:
  schedule: "*/5 * * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    metadata:
      annotations:
        sandbox.cronjob-controller.dev/duration: 30s
    spec:
      activeDeadlineSeconds: 600
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, clean]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: load
  annotations:
    cronjob-controller.dev/after: extract; clean
spec:
  schedule: "*/5 * * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    metadata:
      annotations:
        sandbox.cronjob-controller.dev/duration: 30s
    spec:
      activeDeadlineSeconds: 600
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, load]}
