{{- define "cc.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{- /* Cut so that the longest suffix, -leader-election, fits into 63. */ -}}
{{- define "cc.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 47 | trimSuffix "-" -}}
{{- else -}}
{{- $name := include "cc.name" . -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 47 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 47 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "cc.selector" -}}
app.kubernetes.io/name: {{ include "cc.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- /* Without the chart's version, so that pods do not restart for a new chart alone. Of two values for a label, merge keeps the first. */ -}}
{{- define "cc.podLabels" -}}
{{- $own := dict "app.kubernetes.io/component" "controller" "app.kubernetes.io/part-of" "cronjob-controller" "app.kubernetes.io/version" .Chart.AppVersion -}}
{{- toYaml (merge (include "cc.selector" . | fromYaml) (.Values.commonLabels | default dict) $own) -}}
{{- end -}}

{{- define "cc.labels" -}}
{{- $helm := dict "app.kubernetes.io/managed-by" .Release.Service "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_") -}}
{{- toYaml (merge $helm (include "cc.podLabels" . | fromYaml)) -}}
{{- end -}}

{{- define "cc.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "cc.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- required "serviceAccount.name is required with serviceAccount.create=false" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "cc.image" -}}
{{- with .Values.image -}}
{{- if .digest -}}
{{ .repository }}@{{ .digest }}
{{- else -}}
{{ .repository }}:{{ default $.Chart.AppVersion .tag }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The configuration file, or nothing. */ -}}
{{- define "cc.config" -}}
{{- $config := deepCopy (.Values.config | default dict) -}}
{{- with (include "cc.notifications" . | fromYaml).config -}}{{- $_ := set $config "notifications" . -}}{{- end -}}
{{- if $config -}}
{{ toYaml (merge (dict "apiVersion" "cronjob-controller.config/v1alpha1" "kind" "ControllerConfiguration") $config) }}
{{- end -}}
{{- end -}}

{{- /* What stands in .Values.config.SECTION.FIELD, or nothing: (list . SECTION FIELD). Sections may be null. */ -}}
{{- define "cc.setting" -}}
{{- $section := get ((index . 0).Values.config | default dict) (index . 1) -}}
{{- if kindIs "map" $section -}}
{{- $value := get $section (index . 2) -}}
{{- if not (kindIs "invalid" $value) -}}{{- $value -}}{{- end -}}
{{- end -}}
{{- end -}}

{{- /* Where the value of a flag stands otherwise than in config: "extraArgs", "extraEnv" or nothing. (list . FLAG) */ -}}
{{- define "cc.given" -}}
{{- $flag := index . 1 -}}
{{- $variable := printf "CRONJOB_CONTROLLER_%s" ($flag | replace "-" "_" | upper) -}}
{{- $where := "" -}}
{{- range (index . 0).Values.extraEnv -}}{{- if eq (toString .name) $variable -}}{{- $where = "extraEnv" -}}{{- end -}}{{- end -}}
{{- range (index . 0).Values.extraArgs -}}{{- if regexMatch (printf "^--%s(=|$)" $flag) . -}}{{- $where = "extraArgs" -}}{{- end -}}{{- end -}}
{{- $where -}}
{{- end -}}

{{- /* The alert on two leaders compares Leases by name, so an installation for some namespaces gets a unique one. */ -}}
{{- define "cc.leaseName" -}}
{{- $own := printf "%s.%s" (include "cc.fullname" .) .Release.Namespace -}}
{{- include "cc.setting" (list . "leaderElection" "resourceName") | default (ternary "cronjob-controller" $own (empty .Values.namespaces)) -}}
{{- end -}}

{{- define "cc.leaseNamespace" -}}
{{- include "cc.setting" (list . "leaderElection" "resourceNamespace") | default .Release.Namespace -}}
{{- end -}}

{{- /* "http" or "https": how the metrics are served. */ -}}
{{- define "cc.metricsScheme" -}}
{{- ternary "http" "https" (eq (include "cc.setting" (list . "metrics" "secure")) "false") -}}
{{- end -}}

{{- /* The value of --controllers: "*", less those without rights, and the Job controller with its own. */ -}}
{{- define "cc.controllers" -}}
{{- $kubernetes := ternary "-kubernetes-cronjob" "" (not .Values.rbac.kubernetes) -}}
{{- $volcano := ternary "-volcano-cronjob" "" (not .Values.rbac.volcano) -}}
{{- $jobs := ternary "" "kubernetes-job" (not .Values.rbac.jobs) -}}
{{- $ttl := ternary "kubernetes-ttl-after-finished" "" (and (ne $jobs "") (not (include "cc.marked" .))) -}}
{{- list "*" $kubernetes $volcano $jobs $ttl | compact | join "," -}}
{{- end -}}

{{- /* Fails without a mode. No default is safe both where the built-in controller is on and where it is off. */ -}}
{{- define "cc.checkMode" -}}
{{- if not .Values.cronJobs -}}
{{- $lines := list
  "cronJobs is not set. Set it to one of these:"
  "  none    runs no CronJob, and only observes those of the built-in controller"
  "  marked  runs the adopted CronJobs, and leaves the others to the built-in controller"
  "  all     runs every CronJob; the built-in controller must be off"
  "To keep the values of an installed release, pass your values file with -f, or add --reset-then-reuse-values."
  "Under a GitOps tool, change the values in Git instead." -}}
{{- fail (join "\n" $lines) -}}
{{- end -}}
{{- end -}}

{{- /* Fails for what other objects of the chart would not follow. */ -}}
{{- define "cc.check" -}}
{{- $owned := dict
  "metrics-bind-address" "set metrics.port, which the port and the Service follow"
  "metrics-secure" "set config.metrics.secure, which the ServiceMonitor follows"
  "health-probe-bind-address" "the kubelet probes port 8081, and this cannot be changed"
  "leader-elect" "set config.leaderElection.leaderElect"
  "leader-elect-resource-name" "set config.leaderElection.resourceName, which the Role follows"
  "leader-elect-resource-namespace" "set config.leaderElection.resourceNamespace, which the Role follows"
  "cronjob-controller" "set cronJobs"
  "observe" "set observe"
  "diagnose" "set diagnose"
  "read-logs" "set readLogs, which the roles follow"
  "store-termination-messages" "set storeTerminationMessages"
  "namespaces" "set namespaces, which the Roles and the Lease follow"
  "logging-format" "set logging.format" -}}
{{- range $flag, $instead := $owned -}}
{{- with include "cc.given" (list $ $flag) -}}
{{- fail (printf "%s: --%s cannot be set here: %s" . $flag $instead) -}}
{{- end -}}
{{- end -}}
{{- range $field := list (list "metrics" "bindAddress" "metrics-bind-address") (list "health" "bindAddress" "health-probe-bind-address") (list "logging" "format" "logging-format") (list "controllers" "namespaces" "namespaces") (list "controllers" "cronJobController" "cronjob-controller") (list "controllers" "observe" "observe") (list "controllers" "diagnose" "diagnose") (list "controllers" "readLogs" "read-logs") (list "controllers" "storeTerminationMessages" "store-termination-messages") -}}
{{- if include "cc.setting" (list $ (index $field 0) (index $field 1)) -}}
{{- fail (printf "config.%s.%s cannot be set here: %s" (index $field 0) (index $field 1) (get $owned (index $field 2))) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.metrics.tls.secretName (eq (include "cc.metricsScheme" .) "http") -}}
{{- fail "config.metrics.secure=false: a certificate is of no use on a plain port, leave metrics.tls.secretName out" -}}
{{- end -}}
{{- if and .Values.readLogs (or (eq (toString .Values.diagnose) "false") (and .Values.rbac.create (not (or .Values.rbac.diagnosis .Values.rbac.jobs)))) -}}
{{- fail "readLogs=true: no failed container is seen without the watch of Pods, set diagnose and rbac.diagnosis to true" -}}
{{- end -}}
{{- if not (or .Values.rbac.kubernetes .Values.rbac.volcano) -}}
{{- fail "rbac.kubernetes=false and rbac.volcano=false: no controller is left, set one to true" -}}
{{- end -}}
{{- if and .Values.rbac.jobs (not .Values.rbac.kubernetes) -}}
{{- fail "rbac.jobs=true: the Job controller needs the rights on Jobs as well, set rbac.kubernetes=true" -}}
{{- end -}}
{{- if include "cc.observer" . -}}
{{- range $value, $isSet := dict "rbac.jobs=true" .Values.rbac.jobs "adoptionPolicy.create=true" (.Values.adoptionPolicy).create -}}
{{- if $isSet -}}
{{- fail (printf "%s: cronJobs=none only observes, set cronJobs=marked to run CronJobs" $value) -}}
{{- end -}}
{{- end -}}
{{- if eq (toString .Values.observe) "none" -}}
{{- fail "cronJobs=none and observe=none: nothing is left to do, set observe to labelled or all" -}}
{{- end -}}
{{- end -}}
{{- if and .Values.namespaces .Values.metrics.readers -}}
{{- fail "metrics.readers needs a ClusterRoleBinding: leave it out when namespaces is set" -}}
{{- end -}}
{{- if and .Values.namespaces (.Values.adoptionPolicy).create -}}
{{- fail "adoptionPolicy.create=true: the policy is cluster-scoped, leave it out when namespaces is set" -}}
{{- end -}}
{{- if eq (int .Values.metrics.port) 8081 -}}
{{- fail "metrics.port=8081: probes are there, take another" -}}
{{- end -}}
{{- if eq (include "cc.setting" (list . "leaderElection" "leaderElect")) "false" -}}
{{- if or (gt (int .Values.replicaCount) 1) (ne (toString .Values.updateStrategy.type) "Recreate") -}}
{{- fail "config.leaderElection.leaderElect=false: two pods would both work, so it needs replicaCount=1 and updateStrategy.type=Recreate" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* A binding of .role to the service account; a ClusterRole unless .namespace says where. */ -}}
{{- define "cc.binding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ ternary "RoleBinding" "ClusterRoleBinding" (hasKey . "namespace") }}
metadata:
  name: {{ .role | quote }}
  {{- with .namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels:
    {{- include "cc.labels" .root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ ternary "Role" "ClusterRole" (hasKey . "namespace") }}
  name: {{ .role | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "cc.serviceAccount" .root | quote }}
    namespace: {{ .root.Release.Namespace | quote }}
{{- end -}}

{{- define "cc.marked" -}}
{{- if eq (toString .Values.cronJobs) "marked" -}}true{{- end -}}
{{- end -}}

{{- define "cc.observer" -}}
{{- if eq (toString .Values.cronJobs) "none" -}}true{{- end -}}
{{- end -}}

{{- /* Not empty if the user selects the controllers. */ -}}
{{- define "cc.customControllers" -}}
{{- or (include "cc.given" (list . "controllers")) (include "cc.setting" (list . "controllers" "enabled")) -}}
{{- end -}}

{{- define "cc.jobControllerName" -}}
{{- $name := include "cc.setting" (list . "controllers" "jobControllerName") | default "cronjob-controller.dev/job-controller" -}}
{{- $variable := "CRONJOB_CONTROLLER_JOB_CONTROLLER_NAME" -}}
{{- range .Values.extraEnv -}}
{{- if eq (toString .name) $variable -}}{{- $name = printf "$(%s)" $variable -}}{{- end -}}
{{- end -}}
{{- range .Values.extraArgs -}}
{{- if hasPrefix "--job-controller-name=" . -}}{{- $name = trimPrefix "--job-controller-name=" . -}}{{- end -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- /* The flag of release and doctor that covers the installation's namespaces. */ -}}
{{- define "cc.scopeFlag" -}}
{{- with .Values.namespaces -}}--namespace={{ join "," . }}{{- else -}}--all-namespaces{{- end -}}
{{- end -}}

{{- /* YAML with the security contexts "pod" and "container". */ -}}
{{- define "cc.securityContexts" -}}
{{- $podContext := deepCopy (.Values.podSecurityContext | default dict) }}
{{- $containerContext := deepCopy (.Values.securityContext | default dict) }}
{{- /* containerd rejects a Pod that has runAsGroup without runAsUser. A container gets its image's user. */}}
{{- if and (hasKey $podContext "runAsGroup") (kindIs "invalid" $podContext.runAsUser) }}
{{- if kindIs "invalid" $containerContext.runAsGroup }}
{{- $_ := set $containerContext "runAsGroup" $podContext.runAsGroup }}
{{- end }}
{{- $_ := unset $podContext "runAsGroup" }}
{{- end }}
{{- toYaml (dict "pod" $podContext "container" $containerContext) -}}
{{- end -}}

{{- /* Non-empty if the release has a PriorityClass, which is cluster-scoped. */ -}}
{{- define "cc.ownsPriorityClass" -}}
{{- if and (.Values.priorityClass).create (not .Values.priorityClassName) (not .Values.namespaces) }}true{{ end }}
{{- end -}}
