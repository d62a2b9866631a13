# What deploy/install.yaml is made of: both APIs, two replicas, a budget for disruptions, priority for the Pods and the Lease.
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
