# Without {{ .Release.Name }}-bootstrap, a pod with an empty volume only joins.
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}-defaults}
data: {BOOTSTRAP: "no", MEMBERS: ""}
