#!/bin/bash
# Two Vault servers with storage and leader election in etcd or Consul. Four ports. Needs curl and jq.
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks etcd consul
PORT=${PORT:?}; A=$PORT B=$((PORT + 2)) TOKEN=none
export DBUS_SESSION_BUS_ADDRESS=disabled:
if [ "$KIND" = etcd ]; then
	STORAGE=$(printf 'address = "http://%s"\npath = "/%s/"\nha_enabled = "true"' "$ADDR" $ID)
else
	STORAGE=$(printf 'address = "%s"\npath = "%s/"\nservice = "%s"' "$ADDR" $ID $ID)
fi
v() { local p=$1 path=$2; shift 2; get -m 60 -H "X-Vault-Token: $TOKEN" "http://127.0.0.1:$p/v1/$path" "$@"; }
state() { says "$2" code "http://127.0.0.1:$1/v1/sys/health"; }
serve() {
	cat >"$1.hcl" <<EOF
disable_mlock = true
api_addr = "http://127.0.0.1:$1"
cluster_addr = "https://127.0.0.1:$(($1 + 1))"
listener "tcp" {
address = "127.0.0.1:$1"
cluster_address = "127.0.0.1:$(($1 + 1))"
tls_disable = true
}
storage "$KIND" {
$STORAGE
}
EOF
	spawn "vault$1" "$BIN/vault" server -config="$1.hcl"
	within 60 state "$1" "$2"
}
unseal() { v "$1" sys/unseal -d "{\"key\":\"$KEY\"}" && within 30 state "$1" "$2"; }
first() {
	serve "$A" 501 && first_pid=$last && v "$A" sys/init -d '{"secret_shares":1,"secret_threshold":1}' >init.json || return 1
	KEY=$(jq -r '.keys[0]' init.json) TOKEN=$(jq -r .root_token init.json)
	unseal "$A" 200
}
second() { serve "$B" 503 && unseal "$B" 429; }
value() { v "$1" "kv/data/$2" | jq -r .data.data.v; }
count() { v "$1" 'kv/metadata/?list=true' | jq '.data.keys | length'; }
write() { v "$1" "kv/data/$2" -f -d "{\"data\":{\"v\":\"$3\"}}"; }
secrets() {
	v "$A" sys/mounts/kv -f -d '{"type":"kv-v2"}' && within 20 write "$A" s0 0 || return 1
	for i in $(seq 9); do write "$A" "s$i" "$i" || return 1; done
	says 7 value "$A" s7 && v "$A" kv/metadata/s0 -f -X DELETE && says 9 count "$A"
}
failover() { kill -9 "$first_pid"; wait "$first_pid"; within 90 state "$B" 200 && says 7 value "$B" s7 && write "$B" s7 new && says new value "$B" s7; }
step "first server: init, unseal, active" first || exit
step "secrets written, read, listed, deleted" secrets
step "second server stands by" second || exit
step "a read through the standby" within 20 says 7 value "$B" s7
step "active server killed: the other takes over" failover
