{{- if .Values.networkPolicy.enabled -}}
# Only the nodes reach the peer port. Clients need a label.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ .Release.Name }}}
spec:
  podSelector: {matchLabels: {app: {{ .Release.Name }}}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: {{ .Release.Name }}}}}]
    - from:
        - podSelector: {matchLabels: { {{- .Release.Name }}-client: "yes"}}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
      ports: [{port: 8080}]
{{- end }}
