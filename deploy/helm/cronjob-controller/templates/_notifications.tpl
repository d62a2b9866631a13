{{- define "cc.slackSecretName" -}}
{{- include "cc.fullname" . }}-slack
{{- end -}}

{{- /* The value notifications.slackUrl, or nothing. It is checked here because an error of the schema would print it. */ -}}
{{- define "cc.slackUrl" -}}
{{- with (.Values.notifications).slackUrl -}}
{{- if not (regexMatch `^https?://[^\s/]\S*$` (trim .)) -}}
{{- fail "notifications.slackUrl: must be one URL that begins with https:// or http://" -}}
{{- end -}}
{{- trim . -}}
{{- end -}}
{{- end -}}

{{- /* YAML with the section "config" of the configuration file, and the "volumes" and "mounts" that it refers to. */ -}}
{{- define "cc.notifications" -}}
{{- $values := .Values.notifications | default dict -}}
{{- $config := dict -}}
{{- $receivers := list -}}
{{- $secrets := list -}}
{{- $names := dict -}}
{{- $wanted := $values.receivers | default list -}}
{{- if include "cc.slackUrl" . -}}
{{- range $index, $receiver := $wanted -}}
{{- if eq .name "slack" -}}
{{- fail (printf "notifications.receivers[%d].name: \"slack\" is the receiver of notifications.slackUrl; choose another name, or remove that value" $index) -}}
{{- end -}}
{{- end -}}
{{- $wanted = append $wanted (dict "name" "slack" "type" "slack" "secretName" (include "cc.slackSecretName" .) "default" true) -}}
{{- end -}}
{{- range $index, $receiver := $wanted -}}
{{- if or (eq .name "none") (hasKey $names .name) -}}
{{- fail (printf "notifications.receivers[%d].name: %q is reserved or used twice" $index .name) -}}
{{- end -}}
{{- if and .allOutcomes (ne .type "cloudevents") -}}
{{- fail (printf "notifications.receivers[%d].allOutcomes: applies only to type cloudevents" $index) -}}
{{- end -}}
{{- $_ := set $names .name true -}}
{{- $section := omit . "secretName" "urlKey" "tokenKey" "caKey" -}}
{{- $receivers = append $receivers $section -}}
{{- $secrets = append $secrets (dict "values" . "section" $section "volume" (printf "receiver-%d" $index) "directory" (printf "receivers/%s" .name)) -}}
{{- end -}}
{{- with $receivers -}}{{- $_ := set $config "receivers" . -}}{{- end -}}
{{- with $values.clusterName -}}{{- $_ := set $config "clusterName" . -}}{{- end -}}
{{- with $values.labels -}}{{- $_ := set $config "labels" . -}}{{- end -}}
{{- with $values.links -}}{{- $_ := set $config "links" . -}}{{- end -}}
{{- with $values.mask -}}{{- $_ := set $config "mask" . -}}{{- end -}}
{{- with $values.heartbeat -}}
{{- $_ := required "notifications.heartbeat.secretName is required" .secretName -}}
{{- $_ := set $config "heartbeat" dict -}}
{{- $secrets = append $secrets (dict "values" . "section" $config.heartbeat "volume" "heartbeat" "directory" "heartbeat") -}}
{{- end -}}
{{- $volumes := list -}}
{{- $mounts := list -}}
{{- range $secret := $secrets -}}
{{- $directory := printf "/etc/cronjob-controller/%s" .directory -}}
{{- $items := list -}}
{{- range $file, $key := dict "url" (.values.urlKey | default "url") "token" .values.tokenKey "ca" .values.caKey -}}
{{- if $key -}}
{{- $items = append $items (dict "key" $key "path" $file) -}}
{{- $_ := set $secret.section (printf "%sFile" $file) (printf "%s/%s" $directory $file) -}}
{{- end -}}
{{- end -}}
{{- /* Optional, so that a missing Secret stops no run. No subPath, which the kubelet would never update. */ -}}
{{- $volumes = append $volumes (dict "name" .volume "secret" (dict "secretName" .values.secretName "optional" true "items" $items)) -}}
{{- $mounts = append $mounts (dict "name" .volume "mountPath" $directory "readOnly" true) -}}
{{- end -}}
{{- if and $config (.Values.config).notifications -}}
{{- fail "config.notifications cannot be combined with notifications: use one of them" -}}
{{- end -}}
{{- toYaml (dict "config" $config "volumes" $volumes "mounts" $mounts) -}}
{{- end -}}

{{- /* YAML with the container's "env". */ -}}
{{- define "cc.env" -}}
{{- $proxy := .Values.proxy | default dict -}}
{{- $env := list -}}
{{- range $name, $url := dict "HTTPS_PROXY" $proxy.httpsProxy "HTTP_PROXY" $proxy.httpProxy -}}
{{- if $url -}}{{- $env = append $env (dict "name" $name "value" $url) -}}{{- end -}}
{{- end -}}
{{- if $env -}}
{{- $direct := prepend ($proxy.noProxy | default list) "$(KUBERNETES_SERVICE_HOST)" -}}
{{- $env = append $env (dict "name" "NO_PROXY" "value" (join "," $direct)) -}}
{{- end -}}
{{- /* After extraEnv, so that a URL can refer to a password there as $(NAME). */ -}}
{{- toYaml (dict "env" (concat (.Values.extraEnv | default list) $env)) -}}
{{- end -}}
