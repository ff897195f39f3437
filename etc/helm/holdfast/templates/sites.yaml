{{- if .Values.nodes }}
# A file of options for each pod that the StatefulSet can ever have, because a node does not start without its file.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.baseName" . }}-sites
  {{- include "holdfast.metadata" (dict "root" . "component" "sites") | nindent 2 }}
data:
  {{- range $number := until 32 }}
  {{- $node := dict }}
  {{- if lt $number (len $.Values.nodes) }}
  {{- $node = index $.Values.nodes $number }}
  {{- end }}
  {{ include "holdfast.baseName" $ }}-{{ $number }}.conf: |
    [node]
    {{- with $node.zone }}
    zone = {{ . }}
    {{- end }}
    {{- if hasKey $node "priority" }}
    [raft]
    priority = {{ $node.priority }}
    {{- end }}
  {{- end }}
{{- end }}
