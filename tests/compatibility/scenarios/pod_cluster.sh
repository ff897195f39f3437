# shellcheck shell=bash
# A small Kubernetes on the machines of machines.sh: a bare control plane, a routed network of pods, CoreDNS and local volumes.
# It has no kube-proxy, so the address of a Service leads nowhere. Nothing enforces network policies.
#   CNI    folder with the plugins bridge, host-local and loopback
#   PAUSE  archive with the image trial.invalid/pause:1
#   IMAGE  archive with the image of holdfastd, which becomes trial.invalid/holdfast:1 and :2
# holdfastd, which keeps the objects of Kubernetes, and coredns must be on the PATH.
# shellcheck disable=SC2317 # the functions are called through step and within

MACHINES="n1 n2 n3 n4" PODS=198.51.100 REPOSITORY=trial.invalid/holdfast
export KUBECONFIG=$W/kubeconfig
k() { kubectl --request-timeout=60s "$@"; }
daemon() { "$@" >"$W/$1.log" 2>&1 & }

control_plane() {
	local token controllers=statefulset,job,endpointslice,persistentvolume-binder,pvc-protection,pv-protection,garbagecollector,serviceaccount
	token=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
	echo "$token,admin,1,system:masters" >"$W/tokens.csv"
	openssl ecparam -genkey -name prime256v1 -noout -out "$W/accounts.key"
	cat >"$KUBECONFIG" <<END
{apiVersion: v1, kind: Config, current-context: trial, contexts: [{name: trial, context: {cluster: trial, user: admin}}],
  clusters: [{name: trial, cluster: {server: "https://$NET.1:6443", insecure-skip-tls-verify: true}}],
  users: [{name: admin, user: {token: "$token"}}]}
END
	chmod 600 "$KUBECONFIG"
	daemon holdfastd -c /dev/null --id store --http 127.0.0.1:2379 --node-poll 0s "$W/store"
	daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address="$NET.1" --cert-dir="$W/apiserver" \
		--token-auth-file="$W/tokens.csv" --authorization-mode=AlwaysAllow --service-cluster-ip-range=203.0.113.0/24 \
		--service-account-issuer=https://trial.invalid --service-account-key-file="$W/accounts.key" \
		--service-account-signing-key-file="$W/accounts.key" --kubelet-preferred-address-types=InternalIP \
		--disable-admission-plugins=TaintNodesByCondition --enable-priority-and-fairness=false
	within 120 k get --raw /readyz || return 1
	daemon kube-controller-manager --kubeconfig="$KUBECONFIG" --secure-port=0 --leader-elect=false --controllers=$controllers \
		--flex-volume-plugin-dir="$W/flex"
	daemon kube-scheduler --kubeconfig="$KUBECONFIG" --secure-port=0 --leader-elect=false
	k label namespace default pod-security.kubernetes.io/enforce=restricted && within 60 k get serviceaccount default
}

# The cache lets nodes meet former addresses of each other, as in a real cluster.
dns() {
	printf '.:53 {\n bind %s\n cache 5\n kubernetes cluster.local {\n  kubeconfig %s trial\n }\n}\n' "$NET.1" "$KUBECONFIG" >"$W/Corefile"
	daemon coredns -conf "$W/Corefile"
	printf 'nameserver %s\nsearch cluster.local\n' "$NET.1" >"$W/resolv.conf"
	mount --bind "$W/resolv.conf" /etc/resolv.conf && within 60 getent hosts kubernetes.default.svc.cluster.local
}

volumes_of() {
	for v in 1 2 3 4 5 6; do
		mkdir -p "$W/$1/lib/volumes/$v"
		cat <<END
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $1-$v}, spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce],
  storageClassName: local, local: {path: /var/lib/volumes/$v},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$1]}]}]}}}}
END
	done
}

machine() {
	local n=$1 subnet=$PODS.$(((${1#n} - 1) * 64))/26 name
	# For kubectl exec and for the volume of an image, containerd needs a folder that it can write.
	TMPDIR=/run boot "$n" && ip route add "$subnet" via "$NET.1${n#n}" && on "$n" ip route add default via "$NET.1" || return 1
	on "$n" ctr -n k8s.io images import "$IMAGE" && name=$(on "$n" ctr -n k8s.io images ls -q | grep -v -m 1 -e pause -e ^sha256:) &&
		on "$n" ctr -n k8s.io images tag --force "$name" $REPOSITORY:1 $REPOSITORY:2 || return 1
	on "$n" tee /etc/cni/net.d/00-pods.conf <<END
{"cniVersion": "0.3.1", "name": "pods", "type": "bridge", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "$subnet"}}
END
	mkdir -p "$W/$n/lib/kubelet"
	echo "KUBELET_KUBEADM_ARGS='--bootstrap-kubeconfig= --kubeconfig=$KUBECONFIG'" >"$W/$n/lib/kubelet/kubeadm-flags.env"
	cat >"$W/$n/lib/kubelet/config.yaml" <<END
$(kubelet_configuration)
clusterDNS: [$NET.1]
clusterDomain: cluster.local
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END
	on "$n" touch /run/kubelet.on && volumes_of "$n" | k create -f -
}

machines() {
	echo 1 >/proc/sys/net/ipv4/ip_forward # of this network namespace
	ln -s "$PAUSE" "$W/images.tar"
	configure_containerd trial.invalid/pause:1
	echo "  cni.bin_dir = \"$CNI\"" >>"$W/containerd.toml"
	k create -f - <<END || return 1
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer,
  metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}
END
	for n in $MACHINES; do machine "$n" || return 1; done
	for n in $MACHINES; do within 90 k wait --for=condition=Ready --timeout=0 "node/$n" || return 1; done
}
