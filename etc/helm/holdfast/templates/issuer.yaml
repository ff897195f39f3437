{{- if (.Values.serviceAccountIssuer).enabled }}
{{- $name := include "holdfast.baseName" . }}
{{- $values := .Values.serviceAccountIssuer }}
{{- $rules := list }}
{{- range $values.rules }}
{{- $claims := dict "kubernetes.io" (dict "namespace" .namespace) }}
{{- if .serviceAccount }}{{ $claims = dict "sub" (printf "system:serviceaccount:%s:%s" .namespace .serviceAccount) }}{{ end }}
{{- $rules = append $rules (dict "claims" $claims "principal" .principal) }}
{{- end }}
{{- $issuer := dict "issuer" ($values.url | default "https://kubernetes.default.svc.cluster.local") "audience" (include "holdfast.audience" .) "rules" $rules }}
{{- /* Without this, the issuer would keep the CA of an earlier install. */}}
{{- if $values.publicCA }}{{ $_ := set $issuer "ca" nil }}{{ end }}
{{- with $values.keysUrl }}{{ $_ := set $issuer "keys_url" . }}{{ end }}

{{- $steps := list }}
{{- range $principal, $grants := $values.principals }}
{{- $command := list "holdfastctl" "access" "set" $principal "--no-token" "--timeout=1m" }}
{{- /* A kubelet expands $(NAME) in a command, and takes $$ for $. */}}
{{- range $grants }}{{ $command = append $command (replace "$" "$$" .) }}{{ end }}
{{- $steps = append $steps (dict "name" (print "principal-" (len $steps)) "command" $command) }}
{{- end }}
{{- $command := list "holdfastctl" "issuer" "set" "kubernetes" "/etc/holdfast-job/issuer/issuer.json" "--timeout=1m" }}
{{- $configMaps := dict "issuer" (print $name "-issuer") }}
{{- if not $values.publicCA }}
{{- $command = append $command "--issuer-ca=/etc/holdfast-job/issuer-ca/ca.crt" }}
{{- $_ := set $configMaps "issuer-ca" "kube-root-ca.crt" }}
{{- end }}
{{- $steps = append $steps (dict "name" "issuer" "command" $command) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-issuer
  {{- include "holdfast.metadata" (dict "root" . "component" "issuer") | nindent 2 }}
data:
  issuer.json: {{ toJson $issuer | quote }}
---
# Sets the principals and the issuer. It runs last, so that a mistake in them never leaves the pods free to found a cluster.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-issuer
  {{- include "holdfast.metadata" (dict "root" . "component" "issuer" "hook" "post-install,post-upgrade" "annotations" (dict "helm.sh/hook-weight" "2")) | nindent 2 }}
spec:
  {{- include "holdfast.clientJob" (dict "root" . "steps" $steps "configMaps" $configMaps) | nindent 2 }}
{{- if $values.bindDiscoveryRole }}
---
# The nodes fetch kube-apiserver's public keys without credentials.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}.{{ .Release.Namespace }}-issuer-discovery
  {{- include "holdfast.metadata" (dict "root" . "component" "issuer") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:service-account-issuer-discovery"}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:unauthenticated"}]
{{- end }}
{{- end }}
