# Tells the receiver "team" when runs fail, when none has succeeded for half an hour, and when one succeeds again.
# In the sandbox every run fails.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: notify
  annotations:
    cronjob-controller.dev/notify: team
    cronjob-controller.dev/notify-on: failed; behind; recovered
    cronjob-controller.dev/succeed-within: 30m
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
