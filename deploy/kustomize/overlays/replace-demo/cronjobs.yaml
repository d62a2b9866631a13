apiVersion: v1
kind: Namespace
metadata:
  name: cronjob-demo
---
# Starts a Job each minute.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: every-minute
  namespace: cronjob-demo
spec:
  schedule: "* * * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: hello
              image: busybox:1.37
              command: ["echo", "hello"]
---
# Runs for 90 seconds: what falls due meanwhile has to wait, with an event that says so, and starts when the run before it has ended.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: forbid-slow
  namespace: cronjob-demo
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: slow
              image: busybox:1.37
              command: ["sleep", "90"]
---
# Each run takes the place of the one before it.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: replace-slow
  namespace: cronjob-demo
spec:
  schedule: "*/2 * * * *"
  timeZone: Asia/Shanghai
  concurrencyPolicy: Replace
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: slow
              image: busybox:1.37
              command: ["sleep", "600"]
