# For clusters with the Prometheus operator: what to scrape, and the alerts. Prometheus also needs the role
# cronjob-controller-metrics-reader, the right to find our pods, and perhaps a label on these two: docs/operate/monitoring.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - servicemonitor.yaml
  - prometheusrule.yaml
