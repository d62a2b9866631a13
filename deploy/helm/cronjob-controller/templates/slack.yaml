{{- with include "cc.slackUrl" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cc.slackSecretName" $ | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" $ | nindent 4 }}
data:
  url: {{ b64enc . | quote }}
{{- end }}
