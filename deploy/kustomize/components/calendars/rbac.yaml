apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cronjob-controller-calendars
rules:
  # Calendars are stored in ConfigMaps.
  - apiGroups: [""]
    resources: ["configmaps"]
    verbs: ["list", "watch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cronjob-controller-calendars
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cronjob-controller-calendars
subjects:
  # kustomize adds the overlay's namespace.
  - kind: ServiceAccount
    name: cronjob-controller
