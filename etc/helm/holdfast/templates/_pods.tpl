{{/* The fields that the pods of the nodes and of all Jobs share. */}}
{{- define "holdfast.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- range $field := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "holdfast.container" -}}
{{- $image := .Values.image.repository }}
{{- with .Values.image.tag }}{{ $image = print $image ":" . }}{{ end }}
{{- with .Values.image.digest }}{{ $image = print $image "@" . }}{{ end }}
{{- $security := fromYaml "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" }}
{{- range $field, $value := .Values.containerSecurityContext }}{{ $_ := set $security $field $value }}{{ end -}}
image: {{ quote $image }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml $security | nindent 2 }}
{{- end }}

{{/* The volume of a Secret. holdfastd refuses a key that others can read. It takes (list volume secret). */}}
{{- define "holdfast.secretVolume" -}}
- {name: {{ index . 0 }}, secret: {secretName: {{ index . 1 | quote }}, defaultMode: 0440}}
{{- end }}

{{- define "holdfast.secretMount" -}}
- {name: {{ . }}, mountPath: /etc/holdfast-keys/{{ . }}, readOnly: true}
{{- end }}

{{/* The variables with which holdfastctl trusts the nodes, and shows their certificate. */}}
{{- define "holdfast.clientKeys" -}}
- {name: HOLDFAST_TLS_CA, value: /etc/holdfast-keys/tls/ca.crt}
- {name: HOLDFAST_TLS_CERTIFICATE, value: /etc/holdfast-keys/tls/tls.crt}
- {name: HOLDFAST_TLS_KEY, value: /etc/holdfast-keys/tls/tls.key}
{{- end }}

{{- define "holdfast.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .Values.storage.size }}}}
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/*
The spec of a Job that runs commands as a client of the cluster. The image has no shell, so each command is a container.
It takes a dict of `root`, `steps` (a list of dicts of `name`, `command` and perhaps `env`), and perhaps `hostAliases` and
`configMaps`, a dict from a folder in /etc/holdfast-job to the name of a ConfigMap.
*/}}
{{- define "holdfast.clientJob" -}}
{{- $ := .root }}{{ $configMaps := .configMaps -}}
backoffLimit: 0
ttlSecondsAfterFinished: 86400
template:
  metadata:
    labels: {{- include "holdfast.podLabels" (list $ "job" (dict (print (include "holdfast.baseName" $) "-client") "yes")) | nindent 6 }}
  spec:
    restartPolicy: Never
    {{- include "holdfast.pod" $ | nindent 4 }}
    {{- with .hostAliases }}
    hostAliases: {{ toJson . }}
    {{- end }}
    {{- range $field, $steps := dict "initContainers" (initial .steps) "containers" (list (last .steps)) }}
    {{- with $steps }}
    {{ $field }}:
      {{- range . }}
      - name: {{ .name }}
        {{- include "holdfast.container" $ | nindent 8 }}
        command: {{ toJson .command }}
        terminationMessagePolicy: FallbackToLogsOnError
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
        env:
          - {name: HOLDFAST_ENDPOINTS, value: {{ include "holdfast.endpoints" (list $ $.Values.replicas (include "holdfast.domain" $)) | quote }}}
          {{- if $.Values.tls.enabled }}
          {{- include "holdfast.clientKeys" $ | nindent 10 }}
          {{- end }}
          {{- range $variable, $value := .env }}
          - {name: {{ $variable }}, value: {{ quote $value }}}
          {{- end }}
        volumeMounts:
          - {name: tmp, mountPath: /tmp}
          {{- if $.Values.tls.enabled }}
          {{- include "holdfast.secretMount" "tls" | nindent 10 }}
          {{- end }}
          {{- range $volume, $_ := $configMaps }}
          - {name: {{ $volume }}, mountPath: /etc/holdfast-job/{{ $volume }}, readOnly: true}
          {{- end }}
      {{- end }}
    {{- end }}
    {{- end }}
    volumes:
      - {name: tmp, emptyDir: {medium: Memory}}
      {{- if $.Values.tls.enabled }}
      {{- include "holdfast.secretVolume" (list "tls" (include "holdfast.tlsSecret" $)) | nindent 6 }}
      {{- end }}
      {{- range $volume, $configMap := $configMaps }}
      - {name: {{ $volume }}, configMap: {name: {{ $configMap }}}}
      {{- end }}
{{- end }}
