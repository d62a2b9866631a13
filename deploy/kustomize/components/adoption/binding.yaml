apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: cronjob-controller-adoption
spec:
  policyName: cronjob-controller-adoption
