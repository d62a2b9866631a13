# A CronJob that names a calendar does not run without this. RBAC cannot select by label, so it covers every ConfigMap; an account that
# creates Jobs can mount them anyway. The overlays that run no CronJob delete it.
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
  - kind: ServiceAccount
    name: cronjob-controller
