# Beside the controller in charge, which it only watches (docs/start/replace.md): one replica without an election, under a role that
# cannot write. In a namespace of its own, so that it goes with it: kubectl delete -k deploy/kustomize/overlays/shadow
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cronjob-controller-shadow
nameSuffix: -shadow
resources:
  - ../../base
components:
  - ../../components/labels
patches:
  # Nothing but reading, of both APIs.
  - target:
      kind: ClusterRole
      name: ^cronjob-controller$
    patch: |-
      - op: replace
        path: /rules
        value:
          - apiGroups: ["batch", "batch.volcano.sh"]
            resources: ["cronjobs", "jobs"]
            verbs: ["get", "list", "watch"]
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: replace
        path: /spec/replicas
        value: 1
      - op: replace
        path: /spec/template/spec/containers/0/args
        value:
          - run
          - --shadow
          - --logging-format=json
          # Asking the API server who may read the metrics would be a request that is no GET.
          - --metrics-secure=false
  # No Lease, and no reviews of who reads the metrics.
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: Role
      metadata:
        name: cronjob-controller-leader-election
      $patch: delete
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: RoleBinding
      metadata:
        name: cronjob-controller-leader-election
      $patch: delete
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: cronjob-controller-metrics-auth
      $patch: delete
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRoleBinding
      metadata:
        name: cronjob-controller-metrics-auth
      $patch: delete
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: cronjob-controller-metrics-reader
      $patch: delete
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: cronjob-controller-status-reader
      $patch: delete
  # It runs no CronJob, so it may not read ConfigMaps.
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: cronjob-controller-calendars
      $patch: delete
  - patch: |-
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRoleBinding
      metadata:
        name: cronjob-controller-calendars
      $patch: delete
