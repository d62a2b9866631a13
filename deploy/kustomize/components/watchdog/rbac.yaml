apiVersion: v1
kind: ServiceAccount
metadata:
  name: cronjob-controller-watchdog
  namespace: cronjob-controller-system
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cronjob-controller-watchdog
  namespace: cronjob-controller-system
rules:
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    resourceNames: ["cronjob-controller"]
    verbs: ["get"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cronjob-controller-watchdog
  namespace: cronjob-controller-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cronjob-controller-watchdog
subjects:
  - kind: ServiceAccount
    name: cronjob-controller-watchdog
    namespace: cronjob-controller-system
---
# For the leader, which reports a watchdog that is down.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cronjob-controller-watchdog-reader
  namespace: cronjob-controller-system
rules:
  - apiGroups: ["apps"]
    resources: ["deployments"]
    resourceNames: ["cronjob-controller-watchdog"]
    verbs: ["get"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cronjob-controller-watchdog-reader
  namespace: cronjob-controller-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cronjob-controller-watchdog-reader
subjects:
  - kind: ServiceAccount
    name: cronjob-controller
    namespace: cronjob-controller-system
