# Lets the controller read calendars. RBAC cannot select by label, so this covers every ConfigMap.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
