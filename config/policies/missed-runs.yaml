# After an outage, runs up to 48 missed hours, one after the other.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: missed-runs
  annotations:
    cronjob-controller.dev/missed-runs: "all"
    cronjob-controller.dev/missed-runs-limit: "48"
spec:
  schedule: "0 * * * *"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
