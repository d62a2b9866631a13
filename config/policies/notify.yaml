# Tells the receiver "team" when a run fails, and when one succeeds again. In the sandbox every run fails.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: notify
  annotations:
    cronjob-controller.dev/notify: team
    cronjob-controller.dev/notify-on: failed; recovered
spec:
  schedule: "*/10 * * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    metadata:
      annotations:
        sandbox.cronjob-controller.dev/outcome: fail
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: ["false"]}
