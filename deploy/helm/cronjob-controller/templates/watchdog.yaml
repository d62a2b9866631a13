{{- /* Why a release with cronJobs=marked has no watchdog, or nothing. After --reuse-values from an older chart, .Values.watchdog is missing. */ -}}
{{- define "cc.whyNoWatchdog" -}}
{{- $hasReceiver := false -}}
{{- range ((include "cc.config" . | fromYaml).notifications).receivers -}}
{{- if and .default (ne .type "healthchecks") -}}{{- $hasReceiver = true -}}{{- end -}}
{{- end -}}
{{- if eq (toString (.Values.watchdog).create) "false" -}}watchdog.create is false
{{- else if not $hasReceiver -}}there is no default receiver other than Healthchecks
{{- else if eq (include "cc.setting" (list . "leaderElection" "leaderElect")) "false" -}}leader election is off
{{- else if not .Values.rbac.create -}}rbac.create is false
{{- else if not .Values.serviceAccount.create -}}serviceAccount.create is false
{{- end -}}
{{- end -}}

{{- define "cc.hasWatchdog" -}}
{{- if and (include "cc.marked" .) (not (include "cc.whyNoWatchdog" .)) -}}true{{- end -}}
{{- end -}}

{{- define "cc.watchdogName" -}}
{{- include "cc.fullname" . | trunc 43 | trimSuffix "-" }}-watchdog
{{- end -}}

{{- /* Another name keeps the Pods out of the Service and the PodDisruptionBudget. */ -}}
{{- define "cc.watchdogSelector" -}}
app.kubernetes.io/name: watchdog
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "cc.watchdogResources" -}}
{{- $defaults := dict "requests" (dict "cpu" "10m" "memory" "32Mi") "limits" (dict "memory" "128Mi") -}}
{{- /* A quota may require a limit. */ -}}
{{- with ((.Values.resources).limits).cpu }}{{ $_ := set $defaults.limits "cpu" (toString .) }}{{ end -}}
{{- mergeOverwrite $defaults ((.Values.watchdog).resources | default dict) | toYaml -}}
{{- end -}}

{{- if include "cc.hasWatchdog" . }}
{{- if ne (toString (.Values.watchdog).checkQuota) "false" }}{{ include "cc.checkQuota" . }}{{ end }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "{{ $name }}-reader"
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
rules:
  - apiGroups: ["apps"]
    resources: ["deployments"]
    resourceNames: [{{ $name | quote }}]
    verbs: ["get"]
---
{{ include "cc.binding" (dict "root" . "role" (printf "%s-reader" $name) "namespace" .Release.Namespace) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- toYaml (merge (include "cc.watchdogSelector" . | fromYaml) $component (include "cc.labels" . | fromYaml)) | nindent 4 }}
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      # After an upgrade to a bad image or configuration, the old Pod goes on watching.
      maxUnavailable: 0
  selector:
    matchLabels:
      {{- include "cc.watchdogSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector := include "cc.watchdogSelector" . | fromYaml }}
        {{- toYaml (merge $selector $component (.Values.podLabels | default dict) (include "cc.podLabels" . | fromYaml)) | nindent 8 }}
      annotations:
        {{- $own := dict "kubectl.kubernetes.io/default-container" "watchdog" "cronjob-controller.dev/config" (include "cc.config" .) }}
        {{- toYaml (merge $own (.Values.podAnnotations | default dict)) | nindent 8 }}
    spec:
      serviceAccountName: {{ $name | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      # It stays to see that a leader remains, and to send the all-clear of an open alarm.
      terminationGracePeriodSeconds: 120
      {{- if not (kindIs "invalid" .Values.hostUsers) }}
      hostUsers: {{ .Values.hostUsers }}
      {{- end }}
      {{- with include "cc.ownsPriorityClass" . | empty | ternary .Values.priorityClassName (include "cc.fullname" .) }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- with get $.Values $field }}
      {{ $field }}:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      affinity:
        {{- /* An anti-affinity that gives each replica a node of its own may leave none for this Pod. */}}
        {{- with omit (.Values.affinity | default dict) "podAntiAffinity" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "cc.selector" . | nindent 20 }}
      securityContext:
        {{- toYaml $contexts.pod | nindent 8 }}
      containers:
        - name: watchdog
          image: {{ include "cc.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - watchdog
            - --lease={{ include "cc.leaseNamespace" . }}/{{ include "cc.leaseName" . }}
            - --config=/etc/cronjob-controller/config.yaml
            - --continuous
            - --health-probe-bind-address=:8081
            - --logging-format={{ .Values.logging.format }}
          {{- with (include "cc.env" . | fromYaml).env }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: probes
              containerPort: 8081
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /livez
              port: probes
            initialDelaySeconds: 5
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 5
            timeoutSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- include "cc.watchdogResources" . | nindent 12 }}
          securityContext:
            {{- toYaml $contexts.container | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/cronjob-controller/config.yaml
              subPath: config.yaml
              readOnly: true
            {{- with concat $notifications.mounts (.Values.extraVolumeMounts | default list) }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          downwardAPI:
            items:
              - path: config.yaml
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.annotations['cronjob-controller.dev/config']
        {{- with concat $notifications.volumes (.Values.extraVolumes | default list) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
