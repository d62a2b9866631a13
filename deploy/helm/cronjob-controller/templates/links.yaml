{{- $section := (include "cc.config" . | fromYaml).notifications | default dict }}
{{- if or $section.links $section.mask }}
{{- /* For the commands. It leaves out the receivers, which tenants need not know. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cc.leaseName" . | quote }}
  namespace: {{ include "cc.leaseNamespace" . | quote }}
  labels:
    {{- include "cc.labels" . | nindent 4 }}
data:
  config.yaml: {{ toYaml (dict "apiVersion" "cronjob-controller.config/v1alpha1" "kind" "ControllerConfiguration" "notifications" (pick $section "clusterName" "links" "mask")) | quote }}
{{- end }}
