{{- /* The keys that the chart makes. An upgrade finds them, and keeps them. */}}
{{- $name := .Release.Name }}
{{- if and .Values.tls.enabled (not .Values.tls.peerSecretName) }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}-peer}
data: {{ (lookup "v1" "Secret" .Release.Namespace (print $name "-peer")).data | default (dict "secret" (randBytes 32 | sha256sum | b64enc)) | toJson }}
{{- end }}

{{- if and .Values.tls.enabled (not .Values.tls.secretName) }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (print $name "-tls")).data }}
{{- if not $data }}
{{- $service := print $name "." .Release.Namespace }}
{{- $names := list (include "holdfast.adminName" .) (print "*." (include "holdfast.domain" .)) }}
{{- $names = concat $names (list $name $service (print $service ".svc") (print $service ".svc.cluster.local") "localhost") .Values.tls.extraNames }}
{{- $authority := genCA (print $name " authority") 3650 }}
{{- $certificate := genSignedCert $name (list "127.0.0.1") $names 3650 $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $certificate.Cert) "tls.key" (b64enc $certificate.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}-tls}
type: kubernetes.io/tls
data: {{ toJson $data }}
---
# For clients, who must not get the Secret: its key is an admin's.
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}-ca}
data: {ca.crt: {{ get $data "ca.crt" | b64dec | quote }}}
{{- end }}
