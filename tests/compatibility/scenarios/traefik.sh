#!/bin/bash
# Traefik takes its routes from etcd or Consul. One port. Needs curl, and etcdctl for etcd.
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks etcd consul
PORT=${PORT:?} R=$ID/http
route() { put "$R/routers/$1/service" noop@internal && put "$R/routers/$1/rule" "Path(\`/$1\`)"; }
answers() { says "$2" code "http://127.0.0.1:$PORT/$1"; }
begin() {
	route a || return 1
	spawn traefik "$BIN/traefik" --global.checknewversion=false --global.sendanonymoususage=false --log.level=INFO \
		--entrypoints.web.address=127.0.0.1:"$PORT" --providers.providersthrottleduration=100ms \
		--providers."$KIND".endpoints="$ADDR" --providers."$KIND".rootkey=$ID
	within 40 answers a 418
}
added() { answers b 404 && route b && within 10 answers b 418; }
changed() { put $R/routers/b/rule "Path(\`/c\`)" && within 10 answers c 418 && answers b 404; }
removed() { drop $R/routers/b/ && within 10 answers c 404 && answers a 418; }
step "starts with a stored route" begin || exit
step "a new route is served" added
step "a changed route is followed" changed
step "a deleted route is gone" removed
drop $ID/ >/dev/null
