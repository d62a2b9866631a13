# On a workstation: few requests, ports on loopback only, metrics without TLS.
# This is the full controller: it starts Jobs for every CronJob in the cluster. Add --shadow to change nothing.
apiVersion: cronjob-controller.config/v1alpha1
kind: ControllerConfiguration
clientConnection:
  kubeconfig: kubeconfig.yaml
  qps: 20
  burst: 30
logging:
  level: warn,cronjob_controller=debug
metrics:
  bindAddress: 127.0.0.1:8080
  secure: false
health:
  bindAddress: 127.0.0.1:8081
