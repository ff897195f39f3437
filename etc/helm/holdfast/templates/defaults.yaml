{{- $name := include "holdfast.baseName" . -}}
# Without {{ $name }}-bootstrap, a pod with an empty volume only joins.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-defaults
  {{- include "holdfast.metadata" (dict "root" . "component" "defaults") | nindent 2 }}
data:
  BOOTSTRAP: "no"
  MEMBERS: ""
  {{- if and .Values.access.enabled .Values.hooks }}
  # Closes a new cluster. A change here restarts no pod.
  HOLDFAST_FIRST_ADMIN: {{ include "holdfast.adminName" . | quote }}
  {{- end }}
