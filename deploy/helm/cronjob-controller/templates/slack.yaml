{{- with include "cc.slackUrl" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cc.slackSecretName" $ | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" $ | nindent 4 }}
  annotations:
    {{- /* When the value is removed, the old Pods still need the Secret, and a receiver may name it. */}}
    helm.sh/resource-policy: keep
data:
  url: {{ b64enc . | quote }}
{{- end }}
