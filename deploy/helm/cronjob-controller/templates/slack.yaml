{{- $name := include "cc.slackSecretName" . }}
{{- $data := dict }}
{{- with include "cc.slackUrl" . }}
{{- $data = dict "url" (b64enc .) }}
{{- else }}
{{- /* The Secret stays part of the release while it exists. Helm 3 cannot roll back to a revision with an object that exists outside it. */}}
{{- $live := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name }}
{{- $data = $live.data }}
{{- end }}
{{- end }}
{{- with $data }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" $ | nindent 4 }}
  annotations:
    {{- /* When the value is removed, the old Pods still need the Secret, and a receiver may name it. */}}
    helm.sh/resource-policy: keep
data:
  {{- toYaml . | nindent 2 }}
{{- end }}
