# The values of the chart, with their defaults. docs/operate/KUBERNETES.md explains their use.

image:
  # The image of holdfastd in your registry. Both must be set.
  repository: ""
  tag: ""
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

tls:
  # TLS for clients and between the nodes. An upgrade cannot change this.
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. Empty: the chart makes an authority and a certificate for ten years.
  secretName: ""
  # More DNS names for the certificate that the chart makes. They count only at the installation.
  extraNames: []
  # A Secret whose key `secret` has a file of `holdfastd --make-secret`. Empty: the chart makes one.
  peerSecretName: ""

access:
  # Switches access control on, and makes the nodes' certificate that of the admin `nodes`. It needs TLS.
  enabled: true
  # The DNS name in that certificate which stands for the admin. Empty: RELEASE-peers.NAMESPACE.svc.
  certificateName: ""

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
  # Only the nodes reach the peer port. Pods of this namespace with the label RELEASE-client: "yes" reach the port for clients.
  enabled: true
  # Who else reaches the port for clients, as entries of a NetworkPolicy's `from`.
  clients: []

# required: each node needs a machine of its own. preferred: nodes may share one.
antiAffinity: required

# How long an upgrade waits after a pod is ready. By then DNS should have forgotten the pod's former address.
minReadySeconds: 30

# These go into the pods as they are.
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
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
