// The names of the fields that people look for most in Kubernetes' objects. Kubernetes never gives a number to another field.
// All other fields are shown by their numbers.
//
// A field is "NUMBER NAME TYPE". Without a type it is text. TYPE[] is a list, and TYPE{} a map. The type `any` has no names here.
// Kubernetes also stores some numbers that nobody has set, as 0; their types end with "?".

const MESSAGES = {
  "Object": "1 metadata Metadata",
  "Metadata": `1 name, 2 generateName, 3 namespace, 5 uid, 7 generation int?, 8 creationTimestamp time, 9 deletionTimestamp time,
    10 deletionGracePeriodSeconds int, 11 labels text{}, 12 annotations text{}, 13 ownerReferences Owner[], 14 finalizers text[],
    17 managedFields Manager[]`,
  "Owner": "1 kind, 3 name, 4 uid, 5 apiVersion, 6 controller bool, 7 blockOwnerDeletion bool",
  "Manager": "1 manager, 2 operation, 3 apiVersion, 4 time time, 6 fieldsType, 7 fieldsV1 bytes, 8 subresource",

  "v1 ConfigMap": "2 data text{}, 3 binaryData bytes{}, 4 immutable bool",
  "v1 Secret": "2 data text{}, 3 type, 4 stringData text{}, 5 immutable bool",
  "v1 Namespace": "2 spec NamespaceSpec, 3 status NamespaceStatus",
  "NamespaceSpec": "1 finalizers text[]",
  "NamespaceStatus": "1 phase",
  "coordination.k8s.io/v1 Lease": "2 spec LeaseSpec",
  "LeaseSpec": "1 holderIdentity, 2 leaseDurationSeconds int, 3 acquireTime time, 4 renewTime time, 5 leaseTransitions int",
  "v1 Service": "2 spec ServiceSpec, 3 status any",
  "ServiceSpec": "1 ports ServicePort[], 2 selector text{}, 3 clusterIP, 4 type, 7 sessionAffinity, 18 clusterIPs text[]",
  "ServicePort": "1 name, 2 protocol, 3 port int, 4 targetPort intOrText, 5 nodePort int?",

  "apps/v1 Deployment": "2 spec DeploymentSpec, 3 status DeploymentStatus",
  "DeploymentSpec": `1 replicas int, 2 selector Selector, 3 template Template, 4 strategy Strategy, 5 minReadySeconds int?,
    6 revisionHistoryLimit int, 7 paused bool?, 9 progressDeadlineSeconds int`,
  "DeploymentStatus": `1 observedGeneration int?, 2 replicas int?, 3 updatedReplicas int?, 4 availableReplicas int?,
    5 unavailableReplicas int?, 6 conditions Condition[], 7 readyReplicas int?`,
  "Condition": "1 type, 2 status, 4 reason, 5 message, 6 lastUpdateTime time, 7 lastTransitionTime time",
  "Strategy": "1 type, 2 rollingUpdate RollingUpdate",
  "RollingUpdate": "1 maxUnavailable intOrText, 2 maxSurge intOrText",
  "apps/v1 ReplicaSet": "2 spec ReplicaSetSpec, 3 status any",
  "ReplicaSetSpec": "1 replicas int, 2 selector Selector, 3 template Template, 4 minReadySeconds int?",
  "apps/v1 StatefulSet": "2 spec StatefulSetSpec, 3 status any",
  "StatefulSetSpec": "1 replicas int, 2 selector Selector, 3 template Template, 5 serviceName, 6 podManagementPolicy, 7 updateStrategy any",
  "apps/v1 DaemonSet": "2 spec DaemonSetSpec, 3 status any",
  "DaemonSetSpec": "1 selector Selector, 2 template Template, 3 updateStrategy Strategy, 4 minReadySeconds int?",
  "Selector": "1 matchLabels text{}, 2 matchExpressions any[]",
  "Template": "1 metadata Metadata, 2 spec PodSpec",

  "v1 Pod": "2 spec PodSpec, 3 status PodStatus",
  "PodStatus": "1 phase, 2 conditions any[], 5 hostIP, 6 podIP, 8 containerStatuses any[], 9 qosClass",
  "PodSpec": `1 volumes Volume[], 2 containers Container[], 3 restartPolicy, 4 terminationGracePeriodSeconds int, 6 dnsPolicy,
    7 nodeSelector text{}, 8 serviceAccountName, 9 serviceAccount, 10 nodeName, 11 hostNetwork bool?, 12 hostPID bool?, 13 hostIPC bool?,
    14 securityContext any, 15 imagePullSecrets any[], 18 affinity any, 19 schedulerName, 20 initContainers Container[],
    22 tolerations any[], 24 priorityClassName`,
  "Container": `1 name, 2 image, 3 command text[], 4 args text[], 5 workingDir, 6 ports Port[], 7 env Variable[], 8 resources Resources,
    9 volumeMounts Mount[], 10 livenessProbe any, 11 readinessProbe any, 13 terminationMessagePath, 14 imagePullPolicy,
    15 securityContext any, 16 stdin bool?, 17 stdinOnce bool?, 18 tty bool?, 19 envFrom any[], 20 terminationMessagePolicy,
    22 startupProbe any`,
  "Volume": "1 name, 2 source VolumeSource", // in JSON, the fields of the source stand beside the name
  "VolumeSource": "1 hostPath any, 2 emptyDir any, 6 secret any, 10 persistentVolumeClaim any, 19 configMap any, 26 projected any",
  "Port": "1 name, 2 hostPort int?, 3 containerPort int, 4 protocol",
  "Variable": "1 name, 2 value, 3 valueFrom any",
  "Resources": "1 limits quantity{}, 2 requests quantity{}",
  "Mount": "1 name, 2 readOnly bool?, 3 mountPath, 4 subPath",
};

function parseField(text) {
  const [number, name, typed = "text"] = text.trim().split(" "), [, type, mark] = typed.match(/^(\w+)(.*)$/);
  return [Number(number), { name, type, isList: mark === "[]", isMap: mark === "{}", zeroIsUnset: mark === "?" }];
}

const parsed = new Map(Object.entries(MESSAGES).map(([name, fields]) => [name, new Map(fields.split(",").map(parseField))]));

// Returns a Map from numbers to { name, type, isList, isMap, zeroIsUnset }, or undefined if the type is no message with names.
export const namesOfType = (type) => parsed.get(type);
export const namesOfKind = (apiVersion, kind) => new Map([...parsed.get("Object"), ...(parsed.get(`${apiVersion} ${kind}`) ?? [])]);
