{{- if .Values.hooks }}
{{- $steps := list }}
{{- if or .Release.IsInstall (lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-bootstrap")) }}
{{- $steps = append $steps (dict "name" "wait" "command" (list "holdfastctl" "wait-ready" "--cluster" "--timeout=30m")) }}
{{- end }}
{{- if .Values.access.enabled }}
{{- /* The admin's token must not go into the log, and nobody needs it. If the admin exists, --save-token fails unless its file does. */}}
{{- $steps = append $steps (dict "name" "token-file" "command" (list "holdfastd" "--make-secret" "/tmp/token")) }}
{{- $admin := list "holdfastctl" "access" "set" "nodes" "--admin" "--certificate-name" (include "holdfast.adminName" .) "--save-token=/tmp/token" }}
{{- $steps = append $steps (dict "name" "admin" "command" (append $admin "--timeout=1m")) }}
{{- $steps = append $steps (dict "name" "enable" "command" (list "holdfastctl" "access" "enable" "--timeout=1m")) }}
{{- end }}
{{- if $steps }}
# Waits for a new cluster, and switches access control on if that is wanted. An upgrade finishes what an installation has left undone.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-setup
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "holdfast.clientJob" (dict "root" . "steps" $steps) | nindent 2 }}
{{- end }}
---
# After that Job, this empty ConfigMap takes the place of the one that allows founding. Then Helm deletes it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-bootstrap
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-delete
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
