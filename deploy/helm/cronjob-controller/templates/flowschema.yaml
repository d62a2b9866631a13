{{- if and .Values.priorityAndFairness.create (not .Values.namespaces) }}
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: "{{ include "cc.fullname" . }}-leader-election"
  labels:
    {{- include "cc.labels" . | nindent 4 }}
spec:
  priorityLevelConfiguration:
    {{- /* After --reuse-values from an older chart, the value is missing. */}}
    name: {{ .Values.priorityAndFairness.priorityLevel | default "leader-election" | quote }}
  matchingPrecedence: 200
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: {{ include "cc.serviceAccount" . | quote }}
            namespace: {{ .Release.Namespace | quote }}
      resourceRules:
        - apiGroups: ["coordination.k8s.io"]
          resources: ["leases"]
          namespaces: ["*"]
          verbs: ["create", "get", "update", "watch"]
{{- end }}
