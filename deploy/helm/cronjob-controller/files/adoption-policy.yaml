# Made by deploy/render from deploy/kustomize/components/adoption/policy.yaml; do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: cronjob-controller-adoption
spec:
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  matchConstraints:
    namespaceSelector:
      matchLabels:
        cronjob-controller.dev/managed: "true"
    resourceRules:
      - apiGroups: ["batch", "batch.volcano.sh"]
        apiVersions: ["*"]
        resources: ["cronjobs"]
        operations: ["CREATE", "UPDATE"]
  matchConditions:
    - name: not-excluded
      expression: object.metadata.?labels[?"cronjob-controller.dev/managed"].orValue("") != "false"
    # A deadline of 0 means adopted already, or dormant. A negative one is left for validation to reject.
    - name: not-parked
      expression: has(object.spec) && object.spec.?startingDeadlineSeconds.orValue(1) > 0
  variables:
    - name: annotation
      expression: '"cronjob-controller.dev/starting-deadline-seconds"'
    - name: path
      expression: '"/metadata/annotations/cronjob-controller.dev~1starting-deadline-seconds"'
  mutations:
    # An update without a deadline removes the stored one.
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          (has(object.metadata.labels) ? [] : [JSONPatch{op: "add", path: "/metadata/labels", value: {}}]) +
          (has(object.metadata.annotations) ? [] : [JSONPatch{op: "add", path: "/metadata/annotations", value: {}}]) +
          (has(object.spec.startingDeadlineSeconds)
            ? [JSONPatch{op: "add", path: variables.path, value: string(object.spec.startingDeadlineSeconds)}]
            : request.operation == "UPDATE" && object.metadata.?annotations[?variables.annotation].hasValue()
              ? [JSONPatch{op: "remove", path: variables.path}]
              : []) +
          [
            JSONPatch{op: "add", path: "/metadata/labels/cronjob-controller.dev~1managed", value: "true"},
            JSONPatch{op: "add", path: "/spec/startingDeadlineSeconds", value: 0}
          ]
