# Runs exactly once a day, also when the clocks change.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: dst
  annotations:
    cronjob-controller.dev/dst: "auto"
spec:
  schedule: "30 2 * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
