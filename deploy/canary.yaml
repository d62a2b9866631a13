# Fails every minute, to show that alerts arrive. Delete it afterwards.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: canary
spec:
  schedule: "* * * * *"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: canary
              image: busybox:1.37
              command: [sh, -c, "echo this run fails on purpose; exit 3"]
              resources:
                requests: {cpu: 10m, memory: 32Mi}
                limits: {memory: 32Mi}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
