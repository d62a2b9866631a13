{{- define "cc.hasUninstallCheck" -}}
{{- if and (.Values.uninstallCheck).create (not (include "cc.observer" .)) -}}true{{- end -}}
{{- end -}}

{{- /* Another name keeps the Pod out of the Service and the PodDisruptionBudget. */ -}}
{{- define "cc.uninstallCheckSelector" -}}
app.kubernetes.io/name: uninstall-check
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- if include "cc.hasUninstallCheck" . }}
{{- $contexts := include "cc.securityContexts" . | fromYaml }}
apiVersion: batch/v1
kind: Job
metadata:
  name: "{{ include "cc.fullname" . }}-uninstall-check"
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- $own := set (include "cc.uninstallCheckSelector" . | fromYaml) "app.kubernetes.io/component" "uninstall-check" }}
        {{- toYaml (merge $own (.Values.podLabels | default dict) (include "cc.podLabels" . | fromYaml)) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ include "cc.serviceAccount" . | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- if not (kindIs "invalid" .Values.hostUsers) }}
      hostUsers: {{ .Values.hostUsers }}
      {{- end }}
      {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- with get $.Values $field }}
      {{ $field }}:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      securityContext:
        {{- toYaml $contexts.pod | nindent 8 }}
      containers:
        - name: check
          image: {{ include "cc.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - doctor
            - --before-uninstall
            - {{ include "cc.scopeFlag" . }}
            - {{ printf "--job-controller-name=%s" (include "cc.jobControllerName" .) | quote }}
            - {{ printf "--lease=%s/%s" (include "cc.leaseNamespace" .) (include "cc.leaseName" .) | quote }}
            {{- if not .Values.rbac.volcano }}
            - --api=kubernetes
            {{- else if not .Values.rbac.kubernetes }}
            - --api=volcano
            {{- end }}
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml $contexts.container | nindent 12 }}
{{- end }}
