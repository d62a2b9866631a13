{{- /* A Kubernetes quantity, in thousandths. */ -}}
{{- define "cc.milli" -}}
{{- $text := toString (. | default 0) -}}
{{- $suffix := regexFind "[a-zA-Z]+$" $text -}}
{{- $factors := dict "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- mulf (trimSuffix $suffix $text) (get $factors $suffix | default 1) 1000 -}}
{{- end -}}

{{- /* "true" if a container with these .resources has the limit, or else the request, for .name. */ -}}
{{- define "cc.hasResource" -}}
{{- $resources := .resources | default dict -}}
{{- $hasLimit := hasKey ($resources.limits | default dict) .name -}}
{{- $hasRequest := hasKey ($resources.requests | default dict) .name -}}
{{- /* A limit is also the default for the request. */ -}}
{{- if or $hasLimit (and $hasRequest (not .isLimit)) }}true{{ end -}}
{{- end -}}

{{- /* Fails if .quota rejects the replicas' Pods because nothing gives them .resource. */ -}}
{{- define "cc.checkRequiredResource" -}}
{{- $name := trimPrefix "requests." .resource | trimPrefix "limits." -}}
{{- $isLimit := hasPrefix "limits." .resource -}}
{{- $wanted := dict "name" $name "isLimit" $isLimit -}}
{{- $isMissing := and (has $name (list "cpu" "memory")) (not (include "cc.hasResource" (set $wanted "resources" .root.Values.resources))) -}}
{{- if $isMissing -}}
{{- range (lookup "v1" "LimitRange" .root.Release.Namespace "").items -}}
{{- range .spec.limits -}}
{{- if hasKey (ternary .default .defaultRequest $isLimit | default dict) $name }}{{ $isMissing = false }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if $isMissing -}}
{{- $deployment := lookup "apps/v1" "Deployment" .root.Release.Namespace (include "cc.fullname" .root) -}}
{{- if ($deployment.status).availableReplicas -}}
{{- /* Replicas that run although their template lacks it get it from an admission webhook. */ -}}
{{- $container := first $deployment.spec.template.spec.containers -}}
{{- $isMissing = include "cc.hasResource" (set $wanted "resources" $container.resources) -}}
{{- end -}}
{{- end -}}
{{- if $isMissing -}}
{{- $value := printf "resources.%s.%s" (ternary "limits" "requests" $isLimit) $name -}}
{{- $problem := printf "ResourceQuota %s rejects a Pod without %s, and no LimitRange has a default." .quota .resource -}}
{{- fail (printf "%s Set the value %s. If an admission webhook adds it, pass --set watchdog.checkQuota=false" $problem $value) -}}
{{- end -}}
{{- end -}}

{{- /* Fails if a new watchdog would take the room that a quota leaves for a rolling update. Every later upgrade would hang. */ -}}
{{- define "cc.checkQuota" -}}
{{- if not (lookup "apps/v1" "Deployment" .Release.Namespace (include "cc.watchdogName" .)) -}}
{{- $strategy := .Values.updateStrategy -}}
{{- $needsSurge := and (ne (toString $strategy.type) "Recreate") (has (toString ($strategy.rollingUpdate).maxUnavailable) (list "0" "0%")) -}}
{{- $pods := dict "replica" (.Values.resources | default dict) "watchdog" (include "cc.watchdogResources" . | fromYaml) -}}
{{- range $quota := (lookup "v1" "ResourceQuota" .Release.Namespace "").items -}}
{{- if not (or $quota.spec.scopes $quota.spec.scopeSelector) -}}
{{- range $resource, $hard := $quota.spec.hard -}}
{{- include "cc.checkRequiredResource" (dict "root" $ "quota" $quota.metadata.name "resource" $resource) -}}
{{- $section := hasPrefix "limits." $resource | ternary "limits" "requests" -}}
{{- $use := dict -}}
{{- range $pod, $resources := $pods -}}
{{- $amount := get (get $resources $section | default dict) (trimPrefix (print $section ".") $resource) -}}
{{- $use = set $use $pod (include "cc.milli" (has $resource (list "pods" "count/pods") | ternary 1 $amount)) -}}
{{- end -}}
{{- $needed := addf (mulf $use.replica $.Values.replicaCount) $use.watchdog (ternary $use.replica $use.watchdog $needsSurge) -}}
{{- if and (float64 $use.watchdog) (gt $needed (include "cc.milli" $hard | float64)) -}}
{{- $problem := printf "ResourceQuota %s: %s is %v, which is too little for the replicas, the watchdog and one more Pod during an upgrade." $quota.metadata.name $resource $hard -}}
{{- $inMebibytes := printf "%.0fMi" (ceil (divf $needed 1000 0x1p20)) -}}
{{- $quantity := hasSuffix "memory" $resource | ternary $inMebibytes (printf "%.12g" (divf $needed 1000)) -}}
{{- fail (printf "%s Raise it to %s, or pass --set watchdog.create=false" $problem $quantity) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
