# A Deployment of one Pod that tells the default receivers when the controller is down. Add it to an
# overlay of overlays/managed, after `labels`, which would put its Pods into the Service.
# It mounts the ConfigMap and the Secret of docs/guides/notifications.md#with-plain-manifests. If you patch a proxy or
# tolerations into the controller's Deployment, or rename the Lease, patch this one likewise. If you rename this one,
# patch resourceNames in the Role cronjob-controller-watchdog-reader, or the leader does not check it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - deployment.yaml
  - networkpolicy.yaml
configurations:
  - names.yaml
patches:
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: cronjob-controller
      spec:
        template:
          spec:
            containers:
              - name: controller
                env:
                  - name: CRONJOB_CONTROLLER_WATCHDOG
                    value: cronjob-controller-watchdog
replacements:
  - source: {kind: Deployment, name: cronjob-controller, fieldPath: spec.template.spec.containers.0.image}
    targets:
      - select: {kind: Deployment, name: cronjob-controller-watchdog}
        fieldPaths: [spec.template.spec.containers.0.image]
