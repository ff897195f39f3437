# Written from the Helm chart by etc/helm/write-manifests.
# Only the nodes reach the peer port. Clients need a label.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast}
spec:
  podSelector: {matchLabels: {app: holdfast}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: holdfast}}}]
    - from:
        - podSelector: {matchLabels: {holdfast-client: "yes"}}
      ports: [{port: 8080}]
