{{- if (.Values.adoptionPolicy).create }}
{{- $name := printf "%s-adoption" (include "cc.fullname" .) }}
{{- $policy := .Files.Get "files/adoption-policy.yaml" | fromYaml }}
{{- $_ := set $policy "metadata" (dict "name" $name "labels" (include "cc.labels" . | fromYaml)) }}
{{- $groups := list (ternary "" "batch" (not .Values.rbac.kubernetes)) (ternary "" "batch.volcano.sh" (not .Values.rbac.volcano)) }}
{{- $_ := set (first $policy.spec.matchConstraints.resourceRules) "apiGroups" (compact $groups) }}
{{ toYaml $policy }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  {{- toYaml $policy.metadata | nindent 2 }}
spec:
  policyName: {{ $name | quote }}
{{- end }}
