# Three nodes, each on a machine of its own. Adapt the lines marked "value".
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: holdfast}
spec:
  serviceName: holdfast-peers
  replicas: 3
  # The first pod cannot become ready alone. Updates still go one by one.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: holdfast}}
  template:
    metadata: {labels: {app: holdfast}}
    spec:
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: holdfast}}}
      containers:
        - name: holdfast
          image: registry.example.com/holdfast:VERSION # value
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          args:
            - --id=$(POD)
            # The top of the volume belongs to root.
            - --data=/var/lib/holdfast/data
            - --http=:8080
            - --http-advertise=$(POD).holdfast-peers:8080
            - --peer=:9000
            - --members=holdfast-0=holdfast-0.holdfast-peers:9000,holdfast-1=holdfast-1.holdfast-peers:9000,holdfast-2=holdfast-2.holdfast-peers:9000
          startupProbe: {httpGet: {path: /livez, port: 8080}, periodSeconds: 2, failureThreshold: 300}
          livenessProbe: {httpGet: {path: /livez, port: 8080}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: 8080}, periodSeconds: 2, timeoutSeconds: 2}
          resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 4Gi}} # value
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /var/lib/holdfast}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}} # value
