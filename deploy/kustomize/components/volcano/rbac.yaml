apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cronjob-controller-volcano
rules:
  # As in base/rbac.yaml, reason by reason. Patch on CronJobs stores the run history, which the status of a custom resource cannot carry.
  - apiGroups: ["batch.volcano.sh"]
    resources: ["cronjobs"]
    verbs: ["get", "list", "watch", "patch"]
  - apiGroups: ["batch.volcano.sh"]
    resources: ["cronjobs/status"]
    verbs: ["patch"]
  - apiGroups: ["batch.volcano.sh"]
    resources: ["cronjobs/finalizers"]
    verbs: ["update"]
  - apiGroups: ["batch.volcano.sh"]
    resources: ["jobs"]
    verbs: ["get", "list", "watch", "create", "patch", "delete"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cronjob-controller-volcano
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cronjob-controller-volcano
subjects:
  # Without a namespace, as in base: a namespace written here would not follow an overlay's.
  - kind: ServiceAccount
    name: cronjob-controller
