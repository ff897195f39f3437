{{/* The domain of the nodes' names for HTTP. A wildcard in a certificate needs several labels after it. */}}
{{- define "holdfast.domain" -}}
{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "holdfast.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{/* The HTTP addresses of the first `count` nodes, with commas. It takes (list $ count domain). */}}
{{- define "holdfast.endpoints" -}}
{{- $ := index . 0 }}{{ $domain := index . 2 }}
{{- range $i := until (int (index . 1)) }}
{{- if $i }},{{ end }}{{ include "holdfast.scheme" $ }}://{{ $.Release.Name }}-{{ $i }}.{{ $domain }}:8080
{{- end }}
{{- end }}

{{- define "holdfast.adminName" -}}
{{ .Values.access.certificateName | default (include "holdfast.domain" .) }}
{{- end }}

{{- define "holdfast.tlsSecret" -}}
{{ .Values.tls.secretName | default (print .Release.Name "-tls") }}
{{- end }}

{{/* A value as the text of a flag. Helm would print a large number with an exponent. */}}
{{- define "holdfast.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}
