# The overlay replace with three replicas, spread evenly: each on a node of its own where there are three.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../replace
patches:
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: replace
        path: /spec/replicas
        value: 3
      - op: test
        path: /spec/template/spec/topologySpreadConstraints/0/topologyKey
        value: kubernetes.io/hostname
      - op: replace
        path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable
        value: DoNotSchedule
      # Else nodes that no replica may run on (control plane, cordoned, not ready) count as empty, and the third stays Pending.
      - op: add
        path: /spec/template/spec/topologySpreadConstraints/0/nodeTaintsPolicy
        value: Honor
