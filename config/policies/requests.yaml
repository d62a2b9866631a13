# One manual run, and a backfill of three days.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: requests
  annotations:
    cronjob-controller.dev/run.first: "now"
    cronjob-controller.dev/run.march: "2025-03-01..2025-03-03"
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
