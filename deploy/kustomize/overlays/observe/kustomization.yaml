# The source of deploy/install-observe.yaml: records the runs of every CronJob and starts none. The objects have the names
# of the other overlays, so applying one of those upgrades the installation.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../common
patches:
  # The status subresource stores the history annotation and cannot change the spec.
  - target:
      kind: ClusterRole
      name: ^cronjob-controller$
    patch: |-
      - op: replace
        path: /rules
        value:
          - apiGroups: ["batch"]
            resources: ["cronjobs", "jobs"]
            verbs: ["get", "list", "watch"]
          - apiGroups: ["batch"]
            resources: ["cronjobs/status"]
            verbs: ["patch"]
          - apiGroups: [""]
            resources: ["events"]
            verbs: ["create", "patch"]
  # Volcano's status drops annotations. The overlay observe-volcano allows patching the CronJob instead.
  - target:
      kind: ClusterRole
      name: ^cronjob-controller-volcano$
    patch: |-
      - op: replace
        path: /rules
        value:
          - apiGroups: ["batch.volcano.sh"]
            resources: ["cronjobs", "jobs"]
            verbs: ["get", "list", "watch"]
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: replace
        path: /spec/template/spec/containers/0/args
        value:
          - run
          - --logging-format=json
          - --cronjob-controller=none
          - --observe=all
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
