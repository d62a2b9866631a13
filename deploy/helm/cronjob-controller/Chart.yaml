apiVersion: v2
name: cronjob-controller
description: Alerts you when a Kubernetes or Volcano CronJob fails, misses a run or gets stuck, and can run CronJobs beside or in place of the built-in controllers
type: application
version: 0.12.0
appVersion: 0.12.0
# flowcontrol.apiserver.k8s.io/v1 came with 1.29.
kubeVersion: ">=1.29.0-0"
home: https://github.com/cronjob-controller/cronjob-controller
sources:
  - https://github.com/cronjob-controller/cronjob-controller
icon: https://raw.githubusercontent.com/cronjob-controller/cronjob-controller/main/docs/icon.svg
keywords: [kubernetes, cronjob, volcano, scheduler, alerting]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/links: |
    - name: Runbooks
      url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md
