# Starts at the same offset within the first 10 minutes of each hour.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: jitter
  annotations:
    cronjob-controller.dev/jitter: "10m"
spec:
  schedule: "0 * * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
