# The recommended labels on everything. Listed last, so that it sees what other components added.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
labels:
  - pairs:
      app.kubernetes.io/name: cronjob-controller
      app.kubernetes.io/instance: cronjob-controller
      app.kubernetes.io/component: controller
      app.kubernetes.io/part-of: cronjob-controller
      app.kubernetes.io/version: 0.12.0
    includeTemplates: true
