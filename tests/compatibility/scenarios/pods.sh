#!/bin/bash
# Holdfast in pods, under real kubelets. machines.sh and pod_cluster.sh say what it needs.
# usage: pods.sh chart    installs the Helm chart of the folder CHART, and operates it
#        pods.sh access   upgrades the chart OLD with the image OLD_IMAGE to CHART, installs that without hooks, and restores it
#                         as a subchart of PARENT
#        pods.sh plain    applies the manifests of the folder NEW over those of OLD, and then alone
#   FOLDERS  as in PATH, with holdfastd, holdfastctl, coredns, helm and minio
# shellcheck disable=SC2317 # the functions are called through step and within
set -u
# shellcheck source=tests/compatibility/scenarios/machines.sh
. "$(dirname "$0")/machines.sh"
[ -n "${TRIAL_ROLE:-}" ] || run_world PART="${1:?usage: pods.sh chart|access|plain}" FOLDERS="$FOLDERS" CNI="$CNI" PAUSE="$PAUSE" IMAGE="$IMAGE" \
	CHART="${CHART:-}" OLD="${OLD:-}" NEW="${NEW:-}" OLD_IMAGE="${OLD_IMAGE:-}" PARENT="${PARENT:-}"
PATH=$FOLDERS:$PATH CONTAINER=holdfast
# shellcheck source=tests/compatibility/scenarios/pod_cluster.sh
. "$(dirname "$0")/pod_cluster.sh"
# shellcheck source=tests/compatibility/scenarios/pod_stranger.sh
. "$(dirname "$0")/pod_stranger.sh"

DOMAIN=holdfast-peers.default.svc
ctl() { holdfastctl --config /dev/null "$@"; }
inside() { k exec holdfast-0 -- holdfastctl "$@"; }
use() { export HOLDFAST_ENDPOINTS=$1://holdfast-0.$DOMAIN:8080,$1://holdfast-1.$DOMAIN:8080,$1://holdfast-2.$DOMAIN:8080; }
pods() { k get pods -l app=holdfast -o json | jq -r "[.items[] | $1] | join(\" \")"; }
ready() { is "$(pods 'select(.metadata.deletionTimestamp == null and .status.containerStatuses[0].ready) | 1' | wc -w)" "$1"; }
voters() { is "$(inside members -o json | jq -s '[.. | objects | select(.role? == "voter")] | length')" "$1"; }
whole() { within 120 ready "$1" && within 30 voters "$1"; }
cluster_of() { curl -fsSk -m 5 "$1://holdfast-$2.$DOMAIN:8080/v1/status" | jq -r .cluster; }
rolled_out() { kubectl rollout status statefulset/holdfast --timeout=180s; }
gone() { is "$(pods .metadata.name)" ""; }
give_up() { k get pods,pvc,events -o wide >"$W/objects.log"; exit; }
fails() { # text, command...
	local said
	! said=$("${@:2}" 2>&1) && grep -F -- "$1" <<<"$said" && return
	echo "wanted a failure with '$1', got: $said"; return 1
}

# ---- a client that writes, and must lose nothing
write_on() {
	local key
	while [ -e "$W/writing" ]; do
		key=app/$(date +%s%N)
		ctl --timeout 1m put "$key" value >/dev/null 2>>"$W/unwritten" && echo "$key" >>"$W/written"
		sleep 0.2
	done
}
has_written() { [ "$(wc -l <"$W/written")" -ge "$1" ]; }
more_writes() { within 90 has_written $(($(wc -l <"$W/written") + 3)); }
none_lost() { [ -s "$W/written" ] && is "$(ctl --timeout 30s list app/ | sort | comm -13 - <(sort "$W/written"))" ""; }
under_writes() { # command...
	local status
	touch "$W/writing" "$W/written"; : >"$W/unwritten"
	write_on &
	local writer=$!
	more_writes && "$@" && more_writes; status=$?
	rm "$W/writing"; wait $writer
	[ $status = 0 ] && is "$(cat "$W/unwritten")" "" && none_lost
}

# ---- volumes
lose_volume() { k delete pvc "data-holdfast-$1" --wait=false && k delete pod "holdfast-$1"; }
incarnation() { inside members -o json | jq -rs ".. | objects | select(.id? == \"holdfast-$1\") | .incarnation"; }
returns_empty() {
	local before after
	before=$(incarnation "$1") && lose_volume "$1" && whole 3 && after=$(incarnation "$1") && [ -n "$after" ] && [ "$after" != "$before" ]
}
has_asked() { k logs "holdfast-$1" | grep "holdfast-$2.* does not add this node.*$3"; }
# Each pod has had an answer from the others, which is when it would found a cluster.
founds_nothing() { # scheme
	for n in 0 1 2; do within 120 has_asked $n $(((n + 1) % 3)) "has not yet been added" || return 1; done
	fails "has not yet been added" inside --timeout 7s put app/stray value && ready 0 || return 1
	for n in 0 1 2; do is "$(cluster_of "$1" $n)" null || return 1; done
}
lose_all_volumes() { k delete pvc -l app=holdfast --wait=false && k delete pod -l app=holdfast; }

# ---- the chart
bucket() {
	MINIO_ROOT_USER=holdfast MINIO_ROOT_PASSWORD=of-the-trial MINIO_UPDATE=off MINIO_BROWSER=off \
		daemon minio server --quiet --address "$NET.1:9900" "$W/minio"
	printf 'aws_access_key_id = holdfast\naws_secret_access_key = of-the-trial\nendpoint_url = http://%s:9900\n' "$NET.1" >"$W/s3"
	chmod 600 "$W/s3"
	within 60 curl -fsS -m 5 -X PUT --aws-sigv4 aws:amz:us-east-1:s3 --user holdfast:of-the-trial \
		-H "x-amz-content-sha256: $(sha256sum </dev/null | cut -c1-64)" "http://$NET.1:9900/backups" &&
		age-keygen -o "$W/backup.key" && k create secret generic s3 --from-file=credentials="$W/s3" || return 1
	cat >"$W/values.yaml" <<END
image: {repository: $REPOSITORY, tag: "1"}
backup: {target: s3://backups/trial, secretName: s3, recipients: [$(age-keygen -y "$W/backup.key")]}
minReadySeconds: 5
options: {node-poll: 0s}
END
}
install_chart() {
	helm install holdfast "$CHART" -f "$W/values.yaml" --timeout 2m "$@" && whole 3 && fails NotFound k get configmap holdfast-bootstrap
}
trust_the_chart() { k get configmap holdfast-ca -o 'jsonpath={.data.ca\.crt}' >"$W/ca.crt"; }
upgrade() { helm upgrade holdfast "$CHART" --reuse-values --timeout 2m "$@"; }
protected() {
	use https
	export HOLDFAST_TLS_CA=$W/ca.crt
	trust_the_chart && fails "needs a valid token" ctl put app/first value &&
		(umask 077 && inside access set app read,write:app/ >"$W/app.token") || return 1
	export HOLDFAST_TOKEN_FILE=$W/app.token
	ctl put app/first value && fails "may not do that" ctl put other value &&
		curl -fsS -m 5 --cacert "$W/ca.crt" "https://holdfast-1.$DOMAIN:8080/metrics" | grep -x 'holdfast_peer_tls_connections 4'
}
new_image() { upgrade --set-string image.tag=2 && rolled_out && whole 3 && is "$(pods '.spec.containers[0].image[-1:]')" "2 2 2"; }
leader() { inside members -o json | jq -rs '.. | objects | select(.leader? == true) | .id'; }
delete_leader() { k delete pod "$(leader)" && whole 3; }
grow() {
	local before
	before=$(pods .metadata.uid) && upgrade --set replicas=4 && whole 4 && is "$(pods .metadata.uid | cut -d ' ' -f 1-3)" "$before"
}
refuse_to_shrink() {
	fails remove-members-first upgrade --set replicas=3 && k logs job/holdfast-remove-members-first | grep holdfast-3 && whole 4
}
shrink() { inside remove holdfast-3 && upgrade --set replicas=3 && k delete pvc data-holdfast-3 && whole 3; }
# The volumes of the others keep them on their machines, which take no pods for a while.
alone_and_empty() {
	local others
	read -ra others <<<"$(pods 'select(.metadata.name != "holdfast-0") | .spec.nodeName')"
	k cordon "${others[@]}" && k delete pvc data-holdfast-0 --wait=false && k delete pod -l app=holdfast &&
		within 90 has_asked 0 2 "" && fails "has not yet been added" inside --timeout 7s put app/stray value &&
		k uncordon "${others[@]}" && whole 3 && none_lost
}
restore() {
	local from=(--set "restore.from=s3://backups/trial,restore.secretName=identity")
	helm uninstall holdfast && k create secret generic identity --from-file=identity="$W/backup.key" &&
		fails "needs new volumes" install_chart "${from[@]}" && k delete pvc -l app=holdfast && install_chart "${from[@]}" &&
		trust_the_chart && none_lost && fails "may not do that" ctl put other value
}
new_key() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -keyout "$W/$1.key" -out "$W/$1.crt" "${@:2}"; }
uninstall() { helm uninstall holdfast && within 90 gone; }
make_own_keys() {
	holdfastd --make-secret "$W/secret" && new_key ca &&
		new_key tls -CA "$W/ca.crt" -CAkey "$W/ca.key" -addext basicConstraints=CA:FALSE \
			-addext "subjectAltName=DNS:*.$DOMAIN,DNS:holdfast,DNS:holdfast.default.svc,DNS:$DOMAIN" &&
		k create secret generic own --from-file="$W/secret,$W/ca.crt,$W/tls.crt,$W/tls.key"
}
with_own_keys() {
	uninstall && make_own_keys &&
		fails "would get no pod" install_chart --set replicas=1 && install_chart --set tls.secretName=own,tls.peerSecretName=own && none_lost
}
chart() {
	step "MinIO has a bucket" bucket || give_up
	step "helm install: three ready pods, which were never open" never_open install_chart || give_up
	step "TLS on both ports, and access control" protected || give_up
	step "a rolling upgrade under writes" under_writes new_image || give_up
	step "the leader's pod is deleted under writes" under_writes delete_leader || give_up
	step "a pod returns with an empty volume under writes" under_writes returns_empty 1 || give_up
	step "an upgrade that ends TLS is refused" fails "cannot change tls.enabled" upgrade --set tls.enabled=false,access.enabled=false
	step "it grows to four under writes, and no pod restarts" under_writes grow || give_up
	step "it refuses to shrink" refuse_to_shrink || give_up
	step "it shrinks under writes once the member is removed" under_writes shrink || give_up
	step "the first pod starts alone on an empty volume, waits, and joins" alone_and_empty || give_up
	step "all volumes are lost, and no pod founds a cluster" all lose_all_volumes 'founds_nothing https' || give_up
	step "helm install restores every write from the continuous backup" restore || give_up
	step "a new installation with given keys goes on with the old volumes" with_own_keys || give_up
}

# ---- access control across an upgrade, without hooks, and after a restore
lasting() {
	inside access list -o json &&
		k get statefulset,service,pvc,secret -l 'owner!=helm' -o json | jq -c '.items[] | [.metadata.uid, .data]'
}
install_old() {
	for n in $MACHINES; do on "$n" ctr -n k8s.io images import "$OLD_IMAGE" || return 1; done
	CHART=$OLD install_chart --set image.tag=old,backup.target=s3://backups/former && protected && lasting >"$W/lasting"
}
new_chart() { upgrade && rolled_out && whole 3 && is "$(pods '.metadata.labels["app.kubernetes.io/name"]')" "holdfast holdfast holdfast"; }
strict_rights() { is "$(inside access settings -o json | jq .strict_rights)" "$1"; }
nothing_changed() { lasting | diff "$W/lasting" - && within 30 strict_rights false && fails "may not do that" ctl put other value; }
start_over() { uninstall && k delete pvc -l app=holdfast; }
new_with_old_image() { install_chart --set image.tag=old,backup.target=s3://backups/second && unset HOLDFAST_TOKEN_FILE && protected; }
OWN=tls.secretName=own,tls.peerSecretName=own,consul.enabled=true,metrics.enabled=true
without_hooks() {
	helm install holdfast "$CHART" -f "$W/values.yaml" --no-hooks --set "hooks=false,$OWN" && whole 3 && strict_rights true &&
		upgrade --no-hooks --set bootstrap=false && fails NotFound k get configmap holdfast-bootstrap
}
further_ports() {
	local metrics=http://holdfast-metrics.default.svc:9100
	inside access set app read,write:app/ >"$W/app.token" && ctl put app/first again &&
		is "$(curl -fsS -m 5 --cacert "$W/ca.crt" -H "X-Consul-Token: $(cat "$W/app.token")" "https://holdfast-1.$DOMAIN:8500/v1/kv/app/first?raw")" again &&
		curl -fsS -m 5 $metrics/metrics | grep ^holdfast_role && fails 404 curl -fsS -m 5 $metrics/v1/kv/app/first
}
is_open() { is "$(try_keys "holdfast-0.$DOMAIN" | grep -c '^20[01]$')" 6; }
open_up() {
	inside --yes access disable && within 30 is_open && inside del stray && inside access set anonymous read,write:stray &&
		ctl put app/first open
}
# Helm's Job would switch access control on too, but only the restore takes the grant of anonymous away.
restore_as_subchart() {
	local values=enabled=true,fullnameOverride=holdfast,$OWN,restore.from=s3://backups/trial,restore.secretName=identity
	{ echo holdfast:; sed 's/^/  /' "$W/values.yaml"; } >"$W/parent.yaml"
	k create secret generic identity --from-file=identity="$W/backup.key" && helm install shop "$PARENT" --set holdfast.enabled=false &&
		helm upgrade shop "$PARENT" -f "$W/parent.yaml" --timeout 3m --set "holdfast.${values//,/,holdfast.}" && whole 3 &&
		is "$(ctl get app/first)" open
}
access() {
	step "MinIO has a bucket" bucket || give_up
	step "the former chart and image: three ready pods" install_old || give_up
	step "today's chart with the former image and values, under writes" under_writes new_chart || give_up
	step "today's image, under writes" under_writes new_image || give_up
	step "objects, keys and everybody's access are as before" nothing_changed
	step "a new installation of the former image gets access control" all start_over new_with_old_image || give_up
	step "it is uninstalled" all start_over make_own_keys || give_up
	step "without hooks: three ready pods, which were never open" never_open without_hooks || give_up
	step "Consul's API and the metrics have their ports" further_ports
	step "once access control is off, the same stranger gets in" open_up || give_up
	step "a subchart restores that backup, and is never open" all start_over 'never_open restore_as_subchart' || give_up
}

# ---- the plain manifests
apply() { for f in "$1"/*.yaml; do echo ---; sed "s|registry.example.com/holdfast:VERSION|$REPOSITORY:1|" "$f"; done | k apply -f -; }
apply_over() {
	local before
	before=$(cluster_of http 0) && apply "$NEW" && rolled_out && whole 3 && k delete configmap holdfast-bootstrap &&
		is "$(pods '.spec.containers[0].args | any(startswith("--join="))')" "true true true" && is "$(cluster_of http 0)" "$before"
}
plain() {
	use http
	step "the former manifests: three ready pods" all "apply $OLD" 'whole 3' || give_up
	step "today's apply over them under writes" under_writes apply_over || give_up
	step "a pod returns with an empty volume under writes" under_writes returns_empty 0 || give_up
	step "all volumes are lost, and no pod founds a cluster" all lose_all_volumes 'founds_nothing http' || give_up
	step "today's manifests alone: three ready pods" all "k delete -f $NEW --ignore-not-found" 'within 90 gone' "apply $NEW" 'whole 3'
}

step "the control plane and DNS" all bridge control_plane dns || exit
step "four machines with kubelets" machines || exit
"$PART"
