# At most three runs at once, each for an hour at most. Pauses after five failures in a row.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: limits
  annotations:
    cronjob-controller.dev/max-active: "3"
    cronjob-controller.dev/max-duration: "1h"
    cronjob-controller.dev/pause-after-failures: "5"
spec:
  schedule: "*/10 * * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
