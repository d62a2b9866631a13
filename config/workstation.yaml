# On a workstation: few requests, ports on loopback only, metrics without TLS.
# It names no mode: add --shadow to change nothing in the cluster, or --cronjob-controller.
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
