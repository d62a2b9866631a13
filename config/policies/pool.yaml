# Three backups are due together, and at most two run at once.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup-orders
  annotations:
    cronjob-controller.dev/pool: db=2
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
            - {name: work, image: busybox, command: [echo, backup-orders]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup-stock
  annotations:
    cronjob-controller.dev/pool: db=2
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
            - {name: work, image: busybox, command: [echo, backup-stock]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup-users
  annotations:
    cronjob-controller.dev/pool: db=2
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
            - {name: work, image: busybox, command: [echo, backup-users]}
