{{/* The domain of the nodes' names for HTTP. A wildcard in a certificate needs several labels after it. */}}
{{- define "holdfast.domain" -}}
{{ include "holdfast.baseName" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "holdfast.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{/* The HTTP addresses of the first `count` nodes, with commas. It takes (list $ count domain). */}}
{{- define "holdfast.endpoints" -}}
{{- $ := index . 0 }}{{ $domain := index . 2 }}
{{- range $i := until (int (index . 1)) }}
{{- if $i }},{{ end }}{{ include "holdfast.scheme" $ }}://{{ include "holdfast.baseName" $ }}-{{ $i }}.{{ $domain }}:8080
{{- end }}
{{- end }}

{{- define "holdfast.adminName" -}}
{{ .Values.access.certificateName | default (include "holdfast.domain" .) }}
{{- end }}

{{/* The audience of the service account tokens that this cluster accepts. */}}
{{- define "holdfast.audience" -}}
{{ .Values.serviceAccountIssuer.audience | default (printf "%s.%s.svc" (include "holdfast.baseName" .) .Release.Namespace) }}
{{- end }}

{{/* The DNS names of the nodes' certificate, as JSON. */}}
{{- define "holdfast.dnsNames" -}}
{{- $name := include "holdfast.baseName" . }}
{{- $service := print $name "." .Release.Namespace }}
{{- $nodes := list (include "holdfast.adminName" .) (print "*." (include "holdfast.domain" .)) }}
{{- concat $nodes (list $name $service (print $service ".svc") (print $service ".svc.cluster.local") "localhost") .Values.tls.extraNames | toJson }}
{{- end }}

{{- define "holdfast.makesCertificate" -}}
{{ if and .Values.tls.enabled (not .Values.tls.secretName) (not (.Values.certManager).enabled) }}yes{{ end }}
{{- end }}

{{/* cert-manager's Secret has another name than the chart's own, which Helm deletes when it is no longer rendered. */}}
{{- define "holdfast.tlsSecret" -}}
{{ .Values.tls.secretName | default (print (include "holdfast.baseName" .) (empty (.Values.certManager).enabled | ternary "-tls" "-certificate")) }}
{{- end }}

{{/* A value as the text of a flag. Helm would print a large number with an exponent. */}}
{{- define "holdfast.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}
