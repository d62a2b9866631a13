apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cronjob-controller-diagnosis
rules:
  # Pods hold exit codes and waiting reasons; Warning events hold failed mounts and rejected Pods.
  - apiGroups: [""]
    resources: ["pods", "events"]
    verbs: ["list", "watch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cronjob-controller-diagnosis
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cronjob-controller-diagnosis
subjects:
  # kustomize adds the overlay's namespace.
  - kind: ServiceAccount
    name: cronjob-controller
