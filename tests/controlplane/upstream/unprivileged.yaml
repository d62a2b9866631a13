# Some specs keep a file in a hostPath below /tmp, and ask for a privileged container in case the node has SELinux.
# This clears `privileged`, and moves each hostPath into /var/lib, which is private to the node. Without this policy the
# API server rejects those Jobs, because it allows no privileged container.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: unprivileged}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [batch], apiVersions: [v1], resources: [jobs], operations: [CREATE]}]
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          object.spec.template.spec.containers.transformList(index, container,
            container.?securityContext.?privileged.orValue(false),
            JSONPatch{op: "remove", path: "/spec/template/spec/containers/%d/securityContext/privileged".format([index])})
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          object.spec.template.spec.?volumes.orValue([]).transformList(index, volume,
            has(volume.hostPath),
            JSONPatch{op: "replace", path: "/spec/template/spec/volumes/%d/hostPath/path".format([index]),
              value: "/var/lib/host-paths" + volume.hostPath.path})
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: unprivileged}
spec: {policyName: unprivileged}
