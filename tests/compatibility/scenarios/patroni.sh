#!/bin/bash
# Two Patroni nodes with PostgreSQL on etcd (v3 gateway) or Consul. Four ports. Needs curl.
#   PGBIN  the folder of initdb and postgres. As root, the nodes run as the user postgres.
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks etcd consul
PORT=${PORT:?} PGBIN=${PGBIN:?} AS=()
[ "$(id -u)" != 0 ] || { umask 022; chown postgres "$W"; AS=(setpriv --reuid=postgres --regid=postgres --clear-groups); }
if [ "$KIND" = etcd ]; then DCS="etcd3: {hosts: '$ADDR', use_proxies: true}"; else DCS="consul: {host: '$ADDR'}"; fi
node() { # 0 or 1
	local rest=127.0.0.1:$((PORT + 2 * $1)) pg=127.0.0.1:$((PORT + 2 * $1 + 1))
	cat >"n$1.yml" <<EOF
scope: $ID
name: n$1
$DCS
restapi: {listen: '$rest', connect_address: '$rest'}
watchdog: {mode: 'off'}
bootstrap:
  dcs: {ttl: 30, loop_wait: 2, retry_timeout: 14, postgresql: {use_pg_rewind: true}}
  initdb: [no-sync, {auth: trust}]
postgresql:
  listen: '$pg'
  connect_address: '$pg'
  data_dir: $W/data$1
  bin_dir: $PGBIN
  pgpass: $W/pgpass$1
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: '$W', fsync: 'off', shared_buffers: 8MB}
  authentication: {superuser: {username: postgres, password: p}, replication: {username: copy, password: p}}
EOF
	spawn "n$1" "${AS[@]}" "$BIN/patroni" "n$1.yml"; pid[$1]=$last
}
role() { says 200 code "http://127.0.0.1:$((PORT + 2 * $1))/$2"; }
sql() { "$PGBIN/psql" -h 127.0.0.1 -p $((PORT + 2 * $1 + 1)) -U postgres -Atc "$2"; }
tidy() { for f in "$W"/data?/postmaster.pid; do [ -f "$f" ] && kill -QUIT "$(head -1 "$f")" 2>/dev/null; done; }
# Patroni's API answers before a promoted server takes writes, so each write is repeated until it is taken.
write() { within 60 sql "$1" "create table if not exists t (n int primary key); insert into t values ($2) on conflict do nothing"; }
has() { within 60 says "$2" sql "$1" 'select max(n) from t'; }
first() { node 0 && within 120 role 0 primary && write 0 1; }
# A replica has the first row from its base backup, before it streams. After a switchover in that time, the old primary would have
# records that the new one lacks, and could follow it only after a rewind.
streams() { within 120 says streaming sql 0 "select state from pg_stat_replication where application_name = 'n1'"; }
second() { node 1 && within 120 role 1 replica && has 1 1 && streams; }
# Patroni refuses a switchover until the candidate has published its state, and patronictl ends with status 0 even then.
switched() {
	role 1 primary || { timeout 60 "$BIN/patronictl" -c n0.yml switchover --leader n0 --candidate n1 --force; role 1 primary; }
}
switch() { within 120 switched && within 120 role 0 replica && write 1 2 && has 0 2; }
failover() {
	kill -9 "${pid[1]}"; kill -QUIT "$(head -1 data1/postmaster.pid)"
	# Each election in the store starts the time of the old primary's lease again.
	within 300 role 0 primary && has 0 2 && write 0 3
}
step "the first node leads" first || exit
step "the second follows" second || exit
step "switchover" switch || exit
step "leader killed: the other takes over" failover
