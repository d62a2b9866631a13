{{- if .Values.rbac.create }}
{{- $name := include "cc.fullname" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  {{- if .Values.rbac.kubernetes }}
  {{- include "cc.runRules" "batch" | nindent 2 }}
  {{- end }}
  - apiGroups: [""]
    resources: ["events"]
    verbs: ["create", "patch"]
---
{{ include "cc.binding" (dict "root" . "role" $name) }}
{{- if .Values.rbac.volcano }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "{{ $name }}-volcano"
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  {{- include "cc.runRules" "batch.volcano.sh" | nindent 2 }}
---
{{ include "cc.binding" (dict "root" . "role" (printf "%s-volcano" $name)) }}
{{- end }}
{{- if .Values.rbac.jobs }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "{{ $name }}-jobs"
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - apiGroups: ["batch"]
    resources: ["jobs/status"]
    verbs: ["patch"]
  - apiGroups: ["batch"]
    resources: ["jobs/finalizers"]
    verbs: ["update"]
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["list", "watch", "create", "patch", "delete"]
---
{{ include "cc.binding" (dict "root" . "role" (printf "%s-jobs" $name)) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "{{ $name }}-leader-election"
  namespace: {{ include "cc.leaseNamespace" . | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["create"]
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    resourceNames: [{{ include "cc.leaseName" . | quote }}]
    verbs: ["get", "watch", "update"]
---
{{ include "cc.binding" (dict "root" . "role" (printf "%s-leader-election" $name) "namespace" (include "cc.leaseNamespace" .)) }}
{{- if eq (include "cc.metricsScheme" .) "https" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "{{ $name }}-metrics-auth"
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - apiGroups: ["authentication.k8s.io"]
    resources: ["tokenreviews"]
    verbs: ["create"]
  - apiGroups: ["authorization.k8s.io"]
    resources: ["subjectaccessreviews"]
    verbs: ["create"]
---
{{ include "cc.binding" (dict "root" . "role" (printf "%s-metrics-auth" $name)) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "{{ $name }}-metrics-reader"
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - nonResourceURLs: ["/metrics"]
    verbs: ["get"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "{{ $name }}-status-reader"
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - nonResourceURLs: ["/statusz", "/flagz"]
    verbs: ["get"]
{{- with .Values.metrics.readers }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: "{{ $name }}-metrics-reader"
  labels:
    {{- include "cc.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: "{{ $name }}-metrics-reader"
subjects:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The rules of deploy/kustomize/base/rbac.yaml for CronJobs and Jobs of one API group. */ -}}
{{- define "cc.runRules" -}}
- apiGroups: [{{ quote . }}]
  resources: ["cronjobs"]
  verbs: ["get", "list", "watch"{{ if ne . "batch" }}, "patch"{{ end }}]
- apiGroups: [{{ quote . }}]
  resources: ["cronjobs/status"]
  verbs: ["patch"]
- apiGroups: [{{ quote . }}]
  resources: ["cronjobs/finalizers"]
  verbs: ["update"]
- apiGroups: [{{ quote . }}]
  resources: ["jobs"]
  verbs: ["get", "list", "watch", "create", "patch", "delete"]
{{- end -}}
