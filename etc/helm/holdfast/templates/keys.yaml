{{- /* The keys that the chart makes. An upgrade finds them, and keeps them. */}}
{{- $name := include "holdfast.baseName" . }}
{{- /* If the values name such a Secret, Helm must delete it neither now nor with the release: a restore uses the same values. */}}
{{- $kept := dict }}
{{- $named := dict "peer" .Values.tls.peerSecretName }}
{{- if not (.Values.certManager).enabled }}{{ $_ := set $named "tls" .Values.tls.secretName }}{{ end }}
{{- range $part, $secret := $named }}
{{- if eq (toString $secret) (print $name "-" $part) }}
{{- if include "holdfast.madeSecret" (list $ (lookup "v1" "Secret" $.Release.Namespace $secret)) }}
{{- $_ := set $kept $part (dict "helm.sh/resource-policy" "keep") }}
{{- end }}
{{- end }}
{{- end }}

{{- if or $kept.peer (and .Values.tls.enabled (not .Values.tls.peerSecretName)) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-peer
  {{- include "holdfast.metadata" (dict "root" . "component" "peer" "annotations" $kept.peer) | nindent 2 }}
data: {{ (lookup "v1" "Secret" .Release.Namespace (print $name "-peer")).data | default (dict "secret" (randBytes 32 | sha256sum | b64enc)) | toJson }}
{{- end }}

{{- if or $kept.tls (include "holdfast.makesCertificate" .) }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (print $name "-tls")).data }}
{{- if not $data }}
{{- $names := include "holdfast.dnsNames" . | fromJsonArray }}
{{- $authority := genCA (print $name " authority") 3650 }}
{{- $certificate := genSignedCert $name (list "127.0.0.1") $names 3650 $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $certificate.Cert) "tls.key" (b64enc $certificate.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-tls
  {{- include "holdfast.metadata" (dict "root" . "component" "tls" "annotations" $kept.tls) | nindent 2 }}
type: kubernetes.io/tls
data: {{ toJson $data }}
---
# For clients, who must not get the Secret: its key is an admin's.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-ca
  {{- include "holdfast.metadata" (dict "root" . "component" "ca") | nindent 2 }}
data: {ca.crt: {{ get $data "ca.crt" | b64dec | quote }}}
{{- end }}
