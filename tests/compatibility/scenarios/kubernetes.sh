#!/bin/bash
# A control plane of Kubernetes without kubelets. Three ports. Needs openssl, curl and jq.
# The argument is the value of --etcd-servers. The store gets compacted.
#   HOLD   seconds to stay up before the last checks; after 450, kube-apiserver has compared its caches with the store
#   EXTRA  more flags for kube-apiserver
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks http https
API=https://127.0.0.1:${PORT:?} NS=trial COMPACT=10 api_pid=
read -ra extra <<<"${EXTRA:-}"
export KUBECONFIG=$W/kubeconfig

tidy() { [ -z "$api_pid" ] || stop "$api_pid"; }
k() { "$BIN/kubectl" --request-timeout=30s -n $NS "$@"; }
api() { local path=$1; shift; curl -sS -m 30 --cacert "$W/tls.crt" -H "Authorization: Bearer $TOKEN" "$@" "$API$path"; }
send() { api "$2" -X "$1" -H 'Content-Type: application/json' --data-binary "$3" "${@:4}"; }
status_of() { "$@" -o "$W/body" -w '%{http_code}'; }
has() { is "$(api "$1" | jq "[.items[] | select(${3:-true})] | length")" "$2"; } # list, number, filter
metric() { api /metrics | awk -v n="$1" -v l="${2:-}" 'index($1, n "{") == 1 && index($1, l) {s += $2} END {printf "%d", s}'; }
CORE=/api/v1/namespaces/$NS CM=/api/v1/namespaces/$NS/configmaps

openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=trial -addext subjectAltName=IP:127.0.0.1 \
	-keyout "$W/tls.key" -out "$W/tls.crt" 2>/dev/null
openssl genrsa -out "$W/sa.key" 2048 2>/dev/null
TOKEN=$(openssl rand -hex 16)
echo "$TOKEN,admin,1,system:masters" >"$W/tokens.csv"
cat >"$KUBECONFIG" <<EOF
{"apiVersion": "v1", "kind": "Config", "current-context": "t",
 "clusters": [{"name": "t", "cluster": {"server": "$API", "certificate-authority": "$W/tls.crt"}}],
 "users": [{"name": "t", "user": {"token": "$TOKEN"}}],
 "contexts": [{"name": "t", "context": {"cluster": "t", "user": "t"}}]}
EOF
SERVE=(--bind-address=127.0.0.1 --tls-cert-file="$W/tls.crt" --tls-private-key-file="$W/tls.key")

ready() { [ "$(api /readyz 2>&1)" = ok ]; }
start_api() { # it logs that its own Endpoints may not be loopback; that does no harm
	"$BIN/kube-apiserver" "${SERVE[@]}" --secure-port="$PORT" --advertise-address=127.0.0.1 \
		--etcd-servers="$STORE" --etcd-prefix="/registry-$ID" --cert-dir="$W" \
		--service-cluster-ip-range=10.96.0.0/16 --token-auth-file="$W/tokens.csv" --authorization-mode=RBAC \
		--service-account-issuer=https://127.0.0.1 --service-account-key-file="$W/sa.key" \
		--service-account-signing-key-file="$W/sa.key" --etcd-compaction-interval="${COMPACT}s" \
		--event-ttl=45s --lease-reuse-duration-seconds=1 --shutdown-watch-termination-grace-period=1s \
		"${extra[@]}" >>"$W/apiserver.log" 2>&1 &
	api_pid=$!
	within 90 ready || { tail -3 "$W/apiserver.log"; return 1; }
}
leads() { api "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/$1" | jq -e .spec.holderIdentity; }
start_controllers() { # long leader leases, so that both outlive the restart of the apiserver below
	local lead=(--kubeconfig="$KUBECONFIG" --leader-elect-lease-duration=90s --leader-elect-renew-deadline=80s)
	"$BIN/kube-controller-manager" "${SERVE[@]}" "${lead[@]}" --secure-port=$((PORT + 1)) \
		--service-account-private-key-file="$W/sa.key" --root-ca-file="$W/tls.crt" \
		--flex-volume-plugin-dir="$W/flex" --kube-api-qps=200 --kube-api-burst=400 >"$W/controllers.log" 2>&1 &
	pids+=($!)
	"$BIN/kube-scheduler" "${SERVE[@]}" "${lead[@]}" --secure-port=$((PORT + 2)) >"$W/scheduler.log" 2>&1 &
	pids+=($!)
	within 60 leads kube-controller-manager && within 60 leads kube-scheduler
}
namespace() { k create namespace $NS && within 60 has $CORE/serviceaccounts 1; }
node() { # a Node object without a kubelet: enough for the scheduler to bind Pods
	is "$(status_of send POST /api/v1/nodes '{"metadata":{"name":"n1"},"status":{"capacity":{"cpu":"64","memory":"64Gi","pods":"200"}}}')" 201
}
deployments() {
	for d in a b c; do
		k create -f - <<EOF || return 1
{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "$d"}, "spec": {"replicas": 10,
 "strategy": {"type": "Recreate"}, "selector": {"matchLabels": {"app": "$d"}}, "template": {"metadata": {"labels": {"app": "$d"}},
 "spec": {"terminationGracePeriodSeconds": 0, "tolerations": [{"operator": "Exists"}], "containers": [{"name": "c", "image": "none:1"}]}}}}
EOF
	done
	within 60 has $CORE/pods 30 && has /apis/apps/v1/namespaces/$NS/replicasets 3
}
rollout() {
	k scale deployment a --replicas=20 && k set image deployment/b c=none:2 &&
		within 60 has $CORE/pods 10 '.spec.containers[0].image == "none:2"' && within 60 has $CORE/pods 40
}
collect() { k delete deployment c && within 60 has $CORE/pods 30; }
configmaps() {
	jq -n '{apiVersion: "v1", kind: "List", items: [range(120) | {apiVersion: "v1", kind: "ConfigMap",
		metadata: {name: "m\(1000 + .)", labels: {set: "pages"}}, data: {v: ("x" * 1000)}}]}' | k create -f - &&
		has "$CM?labelSelector=set=pages" 120
}
secret() { k create secret generic s --from-literal=p=hunter2 && is "$(k get secret s -o 'jsonpath={.data.p}' | base64 -d)" hunter2; }
conflicts() {
	local old; old=$(api $CM/m1000)
	k patch configmap m1000 --type=merge -p '{"data":{"w":"1"}}' &&
		k patch configmap m1000 --type=json -p '[{"op":"replace","path":"/data/w","value":"2"}]' &&
		k apply --server-side -f - <<<'{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"m1000"},"data":{"z":"3"}}' &&
		is "$(api $CM/m1000 | jq -r '.data.w + .data.z')" 23 &&
		is "$(status_of send PUT $CM/m1000 "$old")" 409 && is "$(status_of send POST $CM '{"metadata":{"name":"m1000"}}')" 409
}
racers() {
	local racing=()
	for i in $(seq 20); do
		api $CM/m1001 -X PATCH -H 'Content-Type: application/merge-patch+json' -d "{\"data\":{\"k$i\":\"1\"}}" -o /dev/null &
		racing+=($!)
	done
	wait "${racing[@]}"
	is "$(api $CM/m1001 | jq '.data | length')" 21
}
pages() { # list, object to create between the pages (%s = its number)
	local all page token='' n=0 rv total
	all=$(api "$1" | jq -r '.items[].metadata.name'); total=$(wc -l <<<"$all"); : >"$W/names"
	while [ $n -lt 50 ]; do
		page=$(api "$1" -G -d limit=25 --data-urlencode "continue=$token"); n=$((n + 1))
		[ $n = 1 ] && rv=$(jq -r .metadata.resourceVersion <<<"$page")
		is "$(jq -r .metadata.resourceVersion <<<"$page")" "$rv" || return 1
		jq -r '.items[].metadata.name' <<<"$page" >>"$W/names"
		token=$(jq -r '.metadata.continue // ""' <<<"$page"); [ -n "$token" ] || break
		is "$(jq .metadata.remainingItemCount <<<"$page")" $((total - 25 * n)) || return 1
		is "$(status_of send POST "$1" "${2//%s/$n}")" 201 || return 1
	done
	[ $n -gt 2 ] && is "$(cat "$W/names")" "$all" &&
		has "$1?resourceVersion=$rv&resourceVersionMatch=Exact" "$total"
}
EVENT='{"metadata":{"name":"z%s"},"involvedObject":{"kind":"Pod","name":"p","namespace":"paged"},"reason":"Trial"}'
event_pages() { # Events have no watch cache: each page is a read of the store
	k create namespace paged || return 1
	jq -n --argjson e "$EVENT" '{apiVersion: "v1", kind: "List", items: [range(80) as $i |
		$e + {apiVersion: "v1", kind: "Event", metadata: {name: "e\(100 + $i)"}}]}' | k -n paged create -f - &&
		pages /api/v1/namespaces/paged/events "$EVENT"
}
watch() { # list, object to create, its name
	local rv; rv=$(api "$1?limit=1" | jq -r .metadata.resourceVersion)
	send POST "$1" "$2" && api "$1/$3" -X PATCH -H 'Content-Type: application/merge-patch+json' -d '{"metadata":{"labels":{"a":"b"}}}' &&
		api "$1/$3" -X DELETE &&
		is "$(api "$1?watch=1&resourceVersion=$rv&timeoutSeconds=1&fieldSelector=metadata.name=$3" | jq -r .type | xargs)" "ADDED MODIFIED DELETED"
}
streamed() {
	api "$CM?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=2&labelSelector=set=pages" >"$W/stream"
	tail -1 "$W/stream"
	is "$(grep -c '"type":"ADDED"' "$W/stream")" 120 && grep -q initial-events-end "$W/stream"
}
fresh_lists() { # each list must show the write before it; the Secret moves the revision past the last ConfigMap
	for i in $(seq 20); do
		send PUT $CM/m1002 "{\"metadata\":{\"name\":\"m1002\",\"labels\":{\"set\":\"pages\",\"n\":\"$i\"}}}" -o /dev/null
		send PUT $CORE/secrets/s "{\"metadata\":{\"name\":\"s\",\"labels\":{\"n\":\"$i\"}}}" -o /dev/null
		has "$CM?labelSelector=n=$i" 1 || return 1
	done
}
from_cache() {
	local served; served=$(metric apiserver_watch_cache_consistent_read_total 'fallback="false"')
	is "$(metric apiserver_watch_cache_consistent_read_total 'fallback="true"')" 0 || return 1
	[ "$served" -ge 20 ] || { echo "$served lists came from the cache"; return 1; }
}
custom() {
	k create -f - <<EOF || return 1
{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "widgets.trial.test"},
 "spec": {"group": "trial.test", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
 "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}
EOF
	k wait --for=condition=Established crd/widgets.trial.test || return 1
	for i in $(seq 10); do is "$(status_of send POST $WIDGETS "$(widget "w$i" 10)")" 201 || return 1; done
	within 20 has $WIDGETS 10
}
WIDGETS=/apis/trial.test/v1/namespaces/$NS/widgets
widget() { jq -nc --arg n "$1" --argjson s "$2" '{apiVersion: "trial.test/v1", kind: "Widget", metadata: {name: $n}, spec: {v: ("x" * $s)}}'; }
sized() { widget "$1" "$2" >"$W/big"; is "$(status_of send POST $WIDGETS "@$W/big")" "$3"; }
large() {
	for i in 1 2 3 4; do sized big$i 1500000 201 || return 1; done
	api $WIDGETS/big1 -X PATCH -H 'Content-Type: application/merge-patch+json' -d '{"spec":{"w":1}}' -o /dev/null &&
		within 10 has "$WIDGETS?resourceVersion=0" 1 '.spec.w == 1' && has $WIDGETS 4 '.spec.v | length == 1500000'
}
too_large() { sized toobig 1700000 500 && grep 'request is too large' "$W/body"; }
lease() {
	local l=/apis/coordination.k8s.io/v1/namespaces/$NS/leases o
	o=$(send POST $l '{"metadata":{"name":"l"},"spec":{"holderIdentity":"0"}}')
	for i in $(seq 10); do o=$(send PUT $l/l "$(jq -c ".spec.holderIdentity = \"$i\"" <<<"$o")"); done
	is "$(api $l/l | jq -r .spec.holderIdentity)" 10
}
expired() { is "$(status_of api "$CORE/events?resourceVersion=$OLD&resourceVersionMatch=Exact")" 410; }
compacted() {
	within $((3 * COMPACT + 10)) expired &&
		is "$(api "$CORE/events?watch=1&resourceVersion=$((OLD - 2))&timeoutSeconds=3" | jq -s '.[0].object.code')" 410
}
future() { is "$(status_of api "$CORE/events?resourceVersion=999999999999&resourceVersionMatch=Exact")" 504; }
db_size() { [ "$(metric apiserver_storage_size_bytes storage_cluster_id)" -gt 0 ]; }
agree() {
	from_cache && is "$(metric apiserver_storage_consistency_checks_total 'status="failure"')" 0 || return 1
	[ "${HOLD:-0}" -lt 450 ] || [ "$(metric apiserver_storage_consistency_checks_total 'status="success"')" -gt 0 ]
}
restart() {
	kill -9 "$api_pid"; wait "$api_pid"
	start_api && within 20 has $WIDGETS 14 && has "$CM?labelSelector=set=pages" 120 && has $CORE/pods 30
}
gone() { is "$(status_of api $CORE)" 404; }
remove() { k delete namespace $NS --wait=false && within 150 gone && has $CORE/pods 0 && has $CM 0 && has $WIDGETS 0; }
quiet() { ! grep -E 'PrevKv=nil|consistency check failed|Failed to parse etcd version|compact failed|panic' "$W/apiserver.log"; }

step "kube-apiserver answers /readyz" start_api || exit
step "controller-manager and scheduler are elected" start_controllers || exit
step "namespace with its service account" namespace || exit
step "node" node
step "3 Deployments make 3 ReplicaSets and 30 Pods" deployments
step "the scheduler binds them" within 60 has $CORE/pods 30 '.spec.nodeName == "n1"'
OLD=$(api "$CM?limit=1" | jq -r .metadata.resourceVersion)
step "scale and roll out" rollout
step "a deleted Deployment's Pods are collected" collect
step "120 ConfigMaps" configmaps
step "Secret" secret
step "three kinds of patch; a stale update and a second create get 409" conflicts
step "20 patches at once, none lost" racers
step "ConfigMaps in pages while others are made" pages $CM '{"metadata":{"name":"z%s"}}'
step "Events in pages while others are made" event_pages
step "watch ConfigMaps from a past version" watch $CM '{"metadata":{"name":"zw"}}' zw
step "watch Events from a past version" watch /api/v1/namespaces/paged/events "${EVENT//%s/w}" zw
step "streamed list" streamed
step "20 lists each show the write before" fresh_lists
step "lists from the cache, none after a timeout" from_cache
step "CRD and 10 objects" custom
step "objects of 1.5 MB" large
step "an object of 1.7 MB is refused" too_large
step "Lease renewed 10 times" lease
step "a list at a future version gets 504" future
step "Events expire" within 70 has /api/v1/namespaces/paged/events 0
step "list and watch behind the compaction get 410" compacted
step "database size metric" db_size
for _ in $(seq "${HOLD:-0}"); do sleep 1; done
step "cache and store agree" agree
step "kube-apiserver killed and started again: all is there" restart || exit
step "namespace deleted with all in it" remove
step "no storage complaint in the apiserver's log" quiet
echo "total $SECONDS s"
