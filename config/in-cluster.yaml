# In a cluster with a certificate of its own (for example from cert-manager) for the metrics port, and Volcano's CronJobs only.
# It names no mode: add --cronjob-controller, or the field controllers.cronJobController.
apiVersion: cronjob-controller.config/v1alpha1
kind: ControllerConfiguration
controllers:
  enabled: [volcano-cronjob]
  defaultTimeZone: Asia/Shanghai
logging:
  format: json
metrics:
  tlsCertFile: /etc/cronjob-controller/tls/tls.crt
  tlsPrivateKeyFile: /etc/cronjob-controller/tls/tls.key
