# One address for clients, and a name for each node.
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}}
spec:
  selector: {app: {{ .Release.Name }}}
  ports: [{name: http, port: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}-peers}
spec:
  clusterIP: None
  # A node is not ready until it has found the others.
  publishNotReadyAddresses: true
  selector: {app: {{ .Release.Name }}}
  ports: [{name: peer, port: 9000}]
