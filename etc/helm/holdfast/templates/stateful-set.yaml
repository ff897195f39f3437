{{- define "holdfast.nodePod" }}
{{- $name := include "holdfast.baseName" . }}
{{- $domain := printf "%s-peers.$(NAMESPACE).svc" $name }}
{{- $secrets := dict }}
{{- if .Values.tls.enabled }}
{{- $_ := set $secrets "tls" (include "holdfast.tlsSecret" .) }}
{{- $_ := set $secrets "peer" (.Values.tls.peerSecretName | default (print $name "-peer")) }}
{{- end }}
{{- with .Values.backup.secretName }}
{{- $_ := set $secrets "backup" . }}
{{- end }}
    metadata:
      labels: {{- include "holdfast.podLabels" (list . "server" (dict "app" $name)) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 30
      {{- include "holdfast.pod" . | nindent 6 }}
      affinity:
        {{- range $kind, $rules := .Values.affinity }}
        {{ $kind }}: {{ toJson $rules }}
        {{- end }}
        {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
        podAntiAffinity:
          {{- $term := printf "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: %s}}}" $name }}
          {{ .Values.antiAffinity }}DuringSchedulingIgnoredDuringExecution:
            - {{ eq .Values.antiAffinity "required" | ternary $term (printf "{weight: 100, podAffinityTerm: %s}" $term) }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- end }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          # The second wins while it exists. A container reads both at each start.
          envFrom:
            - configMapRef: {name: {{ $name }}-defaults}
            - configMapRef: {name: {{ $name }}-bootstrap, optional: true}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            {{- with .Values.zoneLabel }}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" . | quote }}}}}
            {{- end }}
            {{- with .Values.nodes }}
            # Nothing reads it. A change restarts the pods.
            - {name: SITES_HASH, value: {{ toJson . | sha256sum | quote }}}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: HOLDFAST_ENDPOINTS, value: "https://$(POD).{{ $domain }}:8080"}
            {{- include "holdfast.clientKeys" . | nindent 12 }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          args:
            - --id=$(POD)
            # The top of the volume belongs to root.
            - --data=/var/lib/holdfast/data
            - --http={{ if .Values.tls.enabled }}tls://{{ end }}:8080
            - --http-advertise=$(POD).{{ $domain }}:8080
            - --peer=:9000
            - --peer-advertise=$(POD).{{ $name }}-peers:9000
            - --members=$(MEMBERS)
            # The same for any number of replicas, so that no pod restarts when the cluster grows.
            - --join={{ include "holdfast.endpoints" (list . 3 $domain) }},{{ include "holdfast.scheme" . }}://{{ $name }}.$(NAMESPACE).svc:8080
            {{- if .Values.tls.enabled }}
            - --peer-secret-file=/etc/holdfast-keys/peer/secret
            - --http-tls-clients=ask
            - --http-tls-client-ca=/etc/holdfast-keys/tls/ca.crt
            - --http-tls-certificate=/etc/holdfast-keys/tls/tls.crt
            - --http-tls-key=/etc/holdfast-keys/tls/tls.key
            - --cluster-tls-ca=/etc/holdfast-keys/tls/ca.crt
            - --cluster-tls-certificate=/etc/holdfast-keys/tls/tls.crt
            - --cluster-tls-key=/etc/holdfast-keys/tls/tls.key
            {{- end }}
            {{- if and .Values.access.enabled (not .Values.hooks) }}
            - {{ print "--access-first-admin=" (include "holdfast.adminName" .) | quote }}
            {{- end }}
            {{- if (.Values.consul).enabled }}
            - --consul-listen={{ if .Values.tls.enabled }}tls://{{ end }}:8500
            {{- end }}
            {{- if (.Values.metrics).enabled }}
            - --metrics-listen=:9100
            {{- end }}
            {{- with .Values.backup.target }}
            - {{ print "--backup-target=" . | quote }}
            {{- end }}
            {{- with .Values.backup.recipients }}
            - {{ print "--backup-recipients=" (join "," .) | quote }}
            {{- end }}
            {{- if .Values.backup.secretName }}
            - --backup-credentials-file=/etc/holdfast-keys/backup/credentials
            {{- end }}
            {{- if .Values.nodes }}
            - --config=/etc/holdfast-sites/$(POD).conf
            {{- end }}
            {{- if .Values.zoneLabel }}
            - --node-zone=$(ZONE)
            {{- end }}
            {{- range $option, $value := .Values.options }}
            - {{ printf "--%s=%s" $option (include "holdfast.text" $value) | quote }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: peer, containerPort: 9000}
            {{- if (.Values.consul).enabled }}
            - {name: consul, containerPort: 8500}
            {{- end }}
            {{- if (.Values.metrics).enabled }}
            - {name: metrics, containerPort: 9100}
            {{- end }}
          {{- $port := printf "port: 8080, scheme: %s" (include "holdfast.scheme" . | upper) }}
          startupProbe: {httpGet: {path: /livez, {{ $port }}}, periodSeconds: 2, failureThreshold: 300}
          # With /readyz here, Kubernetes would kill all nodes while there is no leader.
          livenessProbe: {httpGet: {path: /livez, {{ $port }}}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, {{ $port }}}, periodSeconds: 2, timeoutSeconds: 2}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.nodes }}
            - {name: sites, mountPath: /etc/holdfast-sites, readOnly: true}
            {{- end }}
            {{- range $volume, $_ := $secrets }}
            {{- include "holdfast.secretMount" $volume | nindent 12 }}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- if .Values.nodes }}
        - {name: sites, configMap: {name: {{ $name }}-sites}}
        {{- end }}
        {{- range $volume, $secret := $secrets }}
        {{- include "holdfast.secretVolume" (list $volume $secret) | nindent 8 }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}

{{- $name := include "holdfast.baseName" . -}}
# The nodes, with a volume each.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "holdfast.metadata" (dict "root" . "annotations" (dict "holdfast/pod-hash" (include "holdfast.nodePod" . | sha256sum))) | nindent 2 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # The first pod cannot become ready alone. Updates still go one by one.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    {{- include "holdfast.nodePod" . }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "holdfast.claim" . | nindent 8 }}
