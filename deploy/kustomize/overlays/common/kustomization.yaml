# What the overlays replace and observe share: both APIs, two replicas, a PodDisruptionBudget, and priority for the Pods and the Lease.
# It names no mode, so its Pods exit unless your overlay sets --cronjob-controller.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/volcano
  - ../../components/diagnosis
  - ../../components/pdb
  - ../../components/apf
  - ../../components/priority
  - ../../components/labels
