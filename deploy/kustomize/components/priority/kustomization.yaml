# Lets the replicas preempt ordinary Pods. GKE admits the system-* classes outside kube-system only with a quota.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - priorityclass.yaml
patches:
  - target:
      kind: Deployment
      name: cronjob-controller
    patch: |-
      - op: add
        path: /spec/template/spec/priorityClassName
        value: cronjob-controller
