{{- define "cc.egress" -}}
- ports:
    - port: 53
      protocol: UDP
    - port: 53
      protocol: TCP
    # OpenShift's DNS Pods listen on 5353.
    - port: 5353
      protocol: UDP
    - port: 5353
      protocol: TCP
- ports:
    {{- range .Values.networkPolicy.apiServerPorts }}
    - port: {{ . }}
      protocol: TCP
    {{- end }}
  {{- with .Values.networkPolicy.apiServerTo }}
  to:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- $notifications := (include "cc.config" . | fromYaml).notifications | default dict }}
{{- if and (or $notifications.receivers $notifications.heartbeat) .Values.networkPolicy.receiverEgress }}
{{- toYaml .Values.networkPolicy.receiverEgress | nindent 0 }}
{{- end }}
{{- end }}
{{- if .Values.networkPolicy.create }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cc.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "cc.selector" . | nindent 6 }}
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - ports:
        - port: metrics
          protocol: TCP
      {{- with .Values.networkPolicy.metricsFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - port: probes
          protocol: TCP
  egress:
    {{- include "cc.egress" . | nindent 4 }}
{{- if include "cc.hasWatchdog" . }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cc.watchdogName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "cc.watchdogSelector" . | nindent 6 }}
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - ports:
        - port: probes
          protocol: TCP
  egress:
    {{- include "cc.egress" . | nindent 4 }}
{{- end }}
{{- if include "cc.hasUninstallCheck" . }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "{{ include "cc.fullname" . }}-uninstall-check"
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "cc.uninstallCheckSelector" . | nindent 6 }}
  policyTypes: ["Ingress", "Egress"]
  egress:
    {{- include "cc.egress" . | nindent 4 }}
{{- end }}
{{- end }}
