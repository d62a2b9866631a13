{{- if include "cc.ownsPriorityClass" . }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "cc.fullname" . | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
value: 100000000
description: Keeps cronjob-controller running when nodes are full. Its CronJobs do not run while it is down.
{{- end }}
