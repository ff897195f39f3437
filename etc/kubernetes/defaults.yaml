# Written from the Helm chart by etc/helm/write-manifests.
# Without holdfast-bootstrap, a pod with an empty volume only joins.
apiVersion: v1
kind: ConfigMap
metadata: {name: holdfast-defaults}
data: {BOOTSTRAP: "no", MEMBERS: ""}
