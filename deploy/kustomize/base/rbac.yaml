# What the controllers may do in the whole cluster, one rule for each resource. No Secrets or Pods; CronJobs are never
# changed but for their status. docs/reference/names.md lists all permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cronjob-controller
rules:
  # What is to run; get is for the live copy when the cached one disagrees with its Jobs.
  - apiGroups: ["batch"]
    resources: ["cronjobs"]
    verbs: ["get", "list", "watch"]
  # active, lastScheduleTime, lastSuccessfulTime and the run history annotation; a merge patch.
  - apiGroups: ["batch"]
    resources: ["cronjobs/status"]
    verbs: ["patch"]
  # Jobs carry an owner reference with blockOwnerDeletion, which OwnerReferencesPermissionEnforcement ties to this.
  - apiGroups: ["batch"]
    resources: ["cronjobs/finalizers"]
    verbs: ["update"]
  # Runs; get is for a name that is taken, deletion for policy Replace and for history, patch for removing our finalizer.
  - apiGroups: ["batch"]
    resources: ["jobs"]
    verbs: ["get", "list", "watch", "create", "patch", "delete"]
  # What happened; a repetition patches its count.
  - apiGroups: [""]
    resources: ["events"]
    verbs: ["create", "patch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cronjob-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cronjob-controller
subjects:
  - kind: ServiceAccount
    name: cronjob-controller
