# shellcheck shell=bash
# The common part of the scenarios. A scenario drives a program as its users do, and prints one line for each check.
# Its argument names the store, as etcd://HOST:PORT or consul://HOST:PORT. tests/compatibility/scenario.py runs it.
#   BIN   the folder of the program
#   PORT  the first of its loopback ports
#   KEEP  1 keeps the logs of a good run
set -u
STORE=${1:?usage: BIN=folder $0 etcd://HOST:PORT | consul://HOST:PORT}
KIND=${STORE%%://*} ADDR=${STORE#*://} BIN=${BIN:?BIN must name the folder of the program}
# shellcheck disable=SC2034 # the scenarios put their keys below ID
W=$(mktemp -d) ID=t$$x$RANDOM good=0 bad=0 pids=()
cd "$W" || exit 2
export HOME=$W LC_ALL=C.UTF-8 no_proxy='*' NO_PROXY='*' CHECKPOINT_DISABLE=1 AWS_EC2_METADATA_DISABLED=true ETCDCTL_API=3

stop() { # pid: TERM, then KILL after 15 s
	kill "$1" 2>/dev/null || return 0
	for _ in $(seq 150); do kill -0 "$1" 2>/dev/null || break; sleep 0.1; done
	kill -9 "$1" 2>/dev/null; wait "$1" 2>/dev/null; return 0
}
tidy() { :; } # a scenario may define its own
finish() {
	for p in "${pids[@]}"; do stop "$p"; done
	tidy
	if [ $bad = 0 ] && [ -z "${KEEP:-}" ]; then rm -rf "$W"; else echo "logs: $W"; fi
	echo "$good passed, $bad failed"
	exit $((bad > 0))
}
trap finish EXIT
trap 'bad=$((bad + 1)); exit' INT TERM
speaks() { case " $* " in *" $KIND "*) ;; *) echo "the endpoint's scheme must be one of: $*"; bad=1; exit ;; esac; }
spawn() { local log=$1; shift; "$@" >>"$W/$log.log" 2>&1 </dev/null & last=$!; pids+=("$last"); }
step() { # title, command...
	local title=$1 t=${EPOCHREALTIME/[.,]/} word=ok; shift
	if "$@" >"$W/step.out" 2>&1; then good=$((good + 1)); else word=FAIL bad=$((bad + 1)); fi
	printf '%-4s %6d ms  %s\n' $word $(((${EPOCHREALTIME/[.,]/} - t) / 1000)) "$title"
	[ $word = ok ] || { tail -5 "$W/step.out" | cut -c1-300 | sed 's/^/       /'; return 1; }
}
within() { # seconds, command...
	local end=$((SECONDS + $1)); shift
	until "$@"; do [ $SECONDS -lt $end ] || return 1; sleep 0.2; done
}
is() { [ "$1" = "$2" ] || { echo "got '${1:0:200}', wanted '$2'"; return 1; }; }
says() { local want=$1; shift; is "$("$@")" "$want"; }
get() { curl -sS -m 10 "$@"; }
code() { get -o /dev/null -w '%{http_code}' "$@"; }
# Writes of the scenario itself. SEED sends them to another node of the same store.
put() { if [ "$KIND" = etcd ]; then etcdctl --endpoints="${SEED:-$ADDR}" put "$1" "$2"; else get -f -X PUT --data-binary "$2" "http://${SEED:-$ADDR}/v1/kv/$1"; fi; }
drop() { if [ "$KIND" = etcd ]; then etcdctl --endpoints="${SEED:-$ADDR}" del --prefix "$1"; else get -f -X DELETE "http://${SEED:-$ADDR}/v1/kv/$1?recurse"; fi; }
