# Lets the binding follow an overlay's namePrefix and nameSuffix.
nameReference:
  - kind: MutatingAdmissionPolicy
    fieldSpecs:
      - kind: MutatingAdmissionPolicyBinding
        path: spec/policyName
