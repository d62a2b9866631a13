# Runs from 2026 to the end of 2035, but is paused until a given time.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: period
  annotations:
    cronjob-controller.dev/not-before: "2026-01-01"
    cronjob-controller.dev/not-after: "2035-12-31"
    cronjob-controller.dev/pause-until: "2027-01-04T08:00"
spec:
  schedule: "0 6 * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
