# A CronJob of the built-in controllers that tells the default receivers when the controller is down. Add it to an
# overlay of overlays/managed, after `labels`, which would put its Pods into the Service.
# It mounts the ConfigMap and the Secret of docs/guides/notifications.md#with-plain-manifests. If you patch a proxy or
# tolerations into the Deployment, or rename the Lease, patch this CronJob likewise.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - cronjob.yaml
  - networkpolicy.yaml
replacements:
  - source: {kind: Deployment, name: cronjob-controller, fieldPath: spec.template.spec.containers.0.image}
    targets:
      - select: {kind: CronJob, name: cronjob-controller-watchdog}
        fieldPaths: [spec.jobTemplate.spec.template.spec.containers.0.image]
