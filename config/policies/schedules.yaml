# Runs on the last weekday and the first Monday of each month.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: schedules
  annotations:
    cronjob-controller.dev/schedules: "0 18 LW * *; 0 9 * * 1#1"
spec:
  schedule: "0 18 28 * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
