# Lets the controller find the causes of failures. RBAC cannot select by owner, so this covers every Pod and event.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
