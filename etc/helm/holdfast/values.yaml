# The values of the chart, with their defaults. docs/operate/KUBERNETES.md explains their use.

# NAME below is the name of the StatefulSet. It is RELEASE, or RELEASE-holdfast for a subchart with `enabled: true`. An upgrade cannot change it.
# nameOverride makes it RELEASE-nameOverride, and fullnameOverride replaces all of it.
nameOverride: ""
fullnameOverride: ""

# For all objects. Pods get the labels too.
commonLabels: {}
commonAnnotations: {}

image:
  # The image of holdfastd in your registry. Set the repository, and a tag, a digest (sha256:...) or both.
  repository: ""
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  # Entries like {name: my-secret}.
  pullSecrets: []

# The number of nodes. Before you lower it, remove the members that will go.
replicas: 3

# The volume of each node. Kubernetes does not let you change these two later.
storage:
  size: 10Gi
  # Empty: the default class.
  className: ""

# Keep a memory limit, or set the option state-cache. Otherwise a node sizes its cache by the whole machine.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 4Gi}

# Further options of holdfast.conf(5), named as their flags, such as {state-quota: 8GiB}.
options: {}

# The [raft] priority and [node] zone of the first pods, in order, such as [{zone: a}, {zone: b}, {zone: c, priority: 0}].
# They describe the pods, and do not schedule them. A pod stays with its volume, so set them once you see where each one runs.
nodes: []
# A label of each pod that gives its zone instead, such as topology.kubernetes.io/zone where Kubernetes copies that from the machine.
zoneLabel: ""

tls:
  # TLS for clients and between the nodes. An upgrade cannot change this.
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. Empty: the chart makes a CA and a certificate for ten years.
  secretName: ""
  # More DNS names for the certificate. Unless cert-manager issues it, they count only at the installation.
  extraNames: []
  # A Secret whose key `secret` has a file of `holdfastd --make-secret`. Empty: the chart makes one.
  peerSecretName: ""

certManager:
  # cert-manager issues the nodes' certificate, into the Secret of tls.secretName or else NAME-certificate.
  enabled: false
  # An issuer that also writes ca.crt, such as {name: my-ca, kind: Issuer}. Whoever may use it can become an admin.
  issuerRef: {}
  # Such as 2160h. Empty: cert-manager's default.
  duration: ""

# The Service for clients.
service:
  # ClusterIP, NodePort or LoadBalancer. Empty: Kubernetes' default, which is ClusterIP.
  type: ""
  labels: {}
  annotations: {}
  loadBalancerSourceRanges: []

consul:
  # Serves Consul's API on port 8500, with the TLS and the access control of port 8080.
  enabled: false

metrics:
  # Serves /metrics and the probes, but no keys, in plain HTTP on port 9100 of the headless Service NAME-metrics.
  enabled: false
  # Objects for the Prometheus operator. Give them the labels that your Prometheus selects.
  podMonitor:
    enabled: false
    labels: {}
    # Such as 15s. Empty: that of Prometheus.
    interval: ""
  # The alerts cover all clusters that a Prometheus scrapes, so enable them in only one release.
  prometheusRule:
    enabled: false
    labels: {}
    # Where you publish the manual's site, for each alert's runbook_url. Empty: the links name the files of the package.
    manualUrl: ""

access:
  # Switches access control on, and makes the nodes' certificate that of the admin `nodes`. It needs TLS.
  # A new cluster has it from its first moment. Without hooks, an existing cluster stays as it is.
  enabled: true
  # The DNS name in that certificate which stands for the admin. Empty: NAME-peers.NAMESPACE.svc.
  # An upgrade can change it only to a name that the certificate already has.
  certificateName: ""
  # The principal that gets the certificate, unless another admin has it. Empty: nodes.
  principal: ""

serviceAccountIssuer:
  # Pods sign in with their projected service account tokens. It needs hooks, access control, and Holdfast 0.16 on all nodes.
  # Each installation and upgrade replaces the issuer `kubernetes` and the principals below. A rollback does not.
  # Switching this off deletes nothing: run `holdfastctl issuer delete kubernetes`.
  enabled: false
  # The issuer that `kubectl get --raw /.well-known/openid-configuration` shows. Empty: https://kubernetes.default.svc.cluster.local.
  url: ""
  # Where the nodes fetch the keys, such as https://kubernetes.default.svc/openid/v1/jwks. Empty: they ask the issuer.
  # The chart's network policy restricts no egress. If one of yours does, it must allow these requests.
  keysUrl: ""
  # true if a public CA has signed the certificate there, as with EKS. false: the CA in the ConfigMap kube-root-ca.crt.
  publicCA: false
  # The audience that pods ask for. Each Holdfast cluster needs its own, and never kube-apiserver's. Empty: NAME.NAMESPACE.svc.
  audience: ""
  # Binds the ClusterRole system:service-account-issuer-discovery to system:unauthenticated, because the nodes send no credentials.
  # Whoever reaches kube-apiserver can then read its public keys, unless it refuses all anonymous requests.
  bindDiscoveryRole: false
  # Principals without a token, and their permissions, such as {web: ["read,write:web/"]}. One that you remove here stays in the cluster.
  principals: {}
  # Entries like {namespace: shop, serviceAccount: web, principal: web}. The first that matches decides.
  # Without serviceAccount, a rule matches every account of the namespace.
  rules: []

backup:
  # Where the continuous backup goes, such as s3://BUCKET/PREFIX. Empty: there is none.
  target: ""
  # The public keys of age-keygen to which its files are encrypted. Empty: they are not encrypted.
  recipients: []
  # A Secret whose key `credentials` has the file for S3. Its keys are files in /etc/holdfast-keys/backup.
  secretName: ""

restore:
  # The target of a continuous backup from which `helm install` makes the cluster. An upgrade ignores it.
  from: ""
  # A revision or a time. Empty: the newest point.
  until: ""
  # A Secret whose key `identity` has the secret keys of age-keygen, if the target is encrypted.
  secretName: ""

# Whether the installation may found a new cluster.
bootstrap: true

# false leaves out Helm's hooks, for tools that only render the chart. The pods may then found a cluster as long as `bootstrap` is true.
hooks: true

networkPolicy:
  # Only the nodes reach the peer port. Pods of this namespace with the label NAME-client: "yes" reach the ports for clients.
  enabled: true
  # Who else reaches the ports for clients, as entries of a NetworkPolicy's `from`.
  clients: []
  # Who reaches only port 9100, such as Prometheus, in the same form.
  metricsClients: []

# required: each node needs a machine of its own. preferred: nodes may share one.
antiAffinity: required
# Further affinity of the nodes. A podAntiAffinity here replaces that of antiAffinity.
affinity: {}

# How long an upgrade waits after a pod is ready. By then DNS should have forgotten the pod's former address.
# Kubernetes before 1.34 does not wait.
minReadySeconds: 30
# The chart refuses an upgrade that would lose the quorum. To allow it once, set this to the number that the refusal prints.
forceRevision: 0

# These go into the pods as they are.
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# Its fields replace the chart's: no privilege escalation, no capabilities, and a read-only root filesystem.
containerSecurityContext: {}
