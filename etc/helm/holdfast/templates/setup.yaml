{{- if .Values.hooks }}
{{- $steps := list }}
{{- if or (include "holdfast.isNew" .) (lookup "v1" "ConfigMap" .Release.Namespace (print (include "holdfast.baseName" .) "-bootstrap")) }}
{{- $steps = append $steps (dict "name" "wait" "command" (list "holdfastctl" "wait-ready" "--cluster" "--timeout=30m")) }}
{{- end }}
{{- if .Values.access.enabled }}
{{- /* The admin's token must not go into the log, and nobody needs it. If the admin exists, --save-token fails unless its file does. */}}
{{- $steps = append $steps (dict "name" "token-file" "command" (list "holdfastd" "--make-secret" "/tmp/token")) }}
{{- $admin := list "holdfastctl" "access" "set" (.Values.access.principal | default "nodes") "--admin" "--certificate-name" (include "holdfast.adminName" .) "--save-token=/tmp/token" }}
{{- $steps = append $steps (dict "name" "admin" "command" (append $admin "--timeout=1m") "env" (dict "HOLDFAST_KEEP_ADMIN" "yes")) }}
{{- $steps = append $steps (dict "name" "enable" "command" (list "holdfastctl" "access" "enable" "--timeout=1m")) }}
{{- end }}
{{- if $steps }}
# Waits for a new cluster, and switches access control on in one that began without. An upgrade finishes what an installation has left undone.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "holdfast.baseName" . }}-setup
  {{- include "holdfast.metadata" (dict "root" . "component" "setup" "hook" "post-install,post-upgrade") | nindent 2 }}
spec:
  {{- include "holdfast.clientJob" (dict "root" . "steps" $steps) | nindent 2 }}
{{- end }}
---
# After that Job, this empty ConfigMap takes the place of the one that allows founding. Then Helm deletes it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.baseName" . }}-bootstrap
  {{- include "holdfast.metadata" (dict "root" . "component" "bootstrap" "hook" "post-install,post-upgrade,post-delete" "annotations" (dict "helm.sh/hook-weight" "1")) | nindent 2 }}
{{- end }}
