# Skips weekends, the end of the year and a maintenance window.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: exclude
  annotations:
    cronjob-controller.dev/exclude: "Sat,Sun; 12-24..01-01; Tue 22:00..02:00"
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
