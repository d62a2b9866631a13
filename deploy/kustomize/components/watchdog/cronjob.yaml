apiVersion: batch/v1
kind: CronJob
metadata:
  name: cronjob-controller-watchdog
  namespace: cronjob-controller-system
  labels:
    cronjob-controller.dev/managed: "false"
    cronjob-controller.dev/observed: "true"
  annotations:
    cronjob-controller.dev/notify-on: failed; stuck; recovered
spec:
  schedule: "*/5 * * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      # One retry, for a Pod that a drain evicts.
      backoffLimit: 1
      activeDeadlineSeconds: 570
      template:
        metadata:
          labels:
            # Another name keeps the Pods out of the Service and the PodDisruptionBudget.
            app.kubernetes.io/name: watchdog
            app.kubernetes.io/instance: cronjob-controller
          annotations:
            kubectl.kubernetes.io/default-container: watchdog
        spec:
          restartPolicy: Never
          serviceAccountName: cronjob-controller-watchdog
          automountServiceAccountToken: true
          enableServiceLinks: false
          terminationGracePeriodSeconds: 1
          priorityClassName: cronjob-controller
          nodeSelector:
            kubernetes.io/os: linux
          securityContext:
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: watchdog
              image: cronjob-controller
              imagePullPolicy: IfNotPresent
              args:
                - watchdog
                - --lease=$(NAMESPACE)/cronjob-controller
                - --config=/etc/cronjob-controller/config.yaml
              env:
                - name: NAMESPACE
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.namespace
              terminationMessagePolicy: FallbackToLogsOnError
              resources:
                requests:
                  cpu: 10m
                  memory: 32Mi
                limits:
                  memory: 128Mi
              securityContext:
                runAsGroup: 65532
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
              volumeMounts:
                - name: config
                  mountPath: /etc/cronjob-controller
                  readOnly: true
          volumes:
            - name: config
              projected:
                sources:
                  - configMap:
                      name: cronjob-controller
                  - secret:
                      name: receivers
                      optional: true
