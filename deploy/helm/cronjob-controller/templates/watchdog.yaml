{{- /* Not empty if the release has the watchdog. After --reuse-values from an older chart, .Values.watchdog is missing. */ -}}
{{- define "cc.hasWatchdog" -}}
{{- $hasReceiver := false -}}
{{- range ((include "cc.config" . | fromYaml).notifications).receivers -}}
{{- if and .default (ne .type "healthchecks") -}}{{- $hasReceiver = true -}}{{- end -}}
{{- end -}}
{{- $isWanted := ne (toString (.Values.watchdog).create) "false" -}}
{{- $hasLease := ne (include "cc.setting" (list . "leaderElection" "leaderElect")) "false" -}}
{{- if and $isWanted (include "cc.marked" .) $hasReceiver $hasLease .Values.rbac.create .Values.serviceAccount.create -}}true{{- end -}}
{{- end -}}

{{- /* The name of a CronJob has at most 52 characters. */ -}}
{{- define "cc.watchdogName" -}}
{{- include "cc.fullname" . | trunc 43 | trimSuffix "-" }}-watchdog
{{- end -}}

{{- /* Another name keeps the Pods out of the Service and the PodDisruptionBudget. */ -}}
{{- define "cc.watchdogSelector" -}}
app.kubernetes.io/name: watchdog
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- if include "cc.hasWatchdog" . }}
{{- $name := include "cc.watchdogName" . }}
{{- $notifications := include "cc.notifications" . | fromYaml }}
{{- $contexts := include "cc.securityContexts" . | fromYaml }}
{{- $component := dict "app.kubernetes.io/component" "watchdog" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name | quote }}
  namespace: {{ include "cc.leaseNamespace" . | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    resourceNames: [{{ include "cc.leaseName" . | quote }}]
    verbs: ["get"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name | quote }}
  namespace: {{ include "cc.leaseNamespace" . | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ $name | quote }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $own := dict "cronjob-controller.dev/managed" "false" "cronjob-controller.dev/observed" "true" }}
    {{- toYaml (merge $own $component (include "cc.labels" . | fromYaml)) | nindent 4 }}
  annotations:
    cronjob-controller.dev/notify-on: failed; stuck; recovered
spec:
  schedule: "*/5 * * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      # One retry, for a Pod that a drain evicts.
      backoffLimit: 1
      activeDeadlineSeconds: 570
      template:
        metadata:
          labels:
            {{- $selector := include "cc.watchdogSelector" . | fromYaml }}
            {{- toYaml (merge $selector $component (.Values.podLabels | default dict) (include "cc.podLabels" . | fromYaml)) | nindent 12 }}
          annotations:
            {{- $own := dict "kubectl.kubernetes.io/default-container" "watchdog" "cronjob-controller.dev/config" (include "cc.config" .) }}
            {{- toYaml (merge $own (.Values.podAnnotations | default dict)) | nindent 12 }}
        spec:
          restartPolicy: Never
          serviceAccountName: {{ $name | quote }}
          automountServiceAccountToken: true
          enableServiceLinks: false
          terminationGracePeriodSeconds: 1
          {{- if not (kindIs "invalid" .Values.hostUsers) }}
          hostUsers: {{ .Values.hostUsers }}
          {{- end }}
          {{- with include "cc.ownsPriorityClass" . | empty | ternary .Values.priorityClassName (include "cc.fullname" .) }}
          priorityClassName: {{ . | quote }}
          {{- end }}
          {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
          {{- with get $.Values $field }}
          {{ $field }}:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- end }}
          {{- /* An anti-affinity that gives each replica a node of its own may leave none for this Pod. */}}
          {{- with omit (.Values.affinity | default dict) "podAntiAffinity" }}
          affinity:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- toYaml $contexts.pod | nindent 12 }}
          containers:
            - name: watchdog
              image: {{ include "cc.image" . | quote }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args:
                - watchdog
                - --lease={{ include "cc.leaseNamespace" . }}/{{ include "cc.leaseName" . }}
                - --config=/etc/cronjob-controller/config.yaml
              {{- with (include "cc.env" . | fromYaml).env }}
              env:
                {{- toYaml . | nindent 16 }}
              {{- end }}
              terminationMessagePolicy: FallbackToLogsOnError
              resources:
                requests:
                  cpu: 10m
                  memory: 32Mi
                limits:
                  memory: 128Mi
                  {{- /* A quota may require a limit. */}}
                  {{- with ((.Values.resources).limits).cpu }}
                  cpu: {{ . | quote }}
                  {{- end }}
              securityContext:
                {{- toYaml $contexts.container | nindent 16 }}
              volumeMounts:
                - name: config
                  mountPath: /etc/cronjob-controller/config.yaml
                  subPath: config.yaml
                  readOnly: true
                {{- with concat $notifications.mounts (.Values.extraVolumeMounts | default list) }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
          volumes:
            - name: config
              downwardAPI:
                items:
                  - path: config.yaml
                    fieldRef:
                      fieldPath: metadata.annotations['cronjob-controller.dev/config']
            {{- with concat $notifications.volumes (.Values.extraVolumes | default list) }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
{{- end }}
