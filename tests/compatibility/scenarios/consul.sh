#!/bin/bash
# The consul command: kv, export and import, lock, watch. No port. Needs jq.
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks consul
export CONSUL_HTTP_ADDR=$ADDR
c() { timeout 60 "$BIN/consul" "$@"; }
field() { c kv get -detailed "$1" | awk -v f="$2" '$1 == f {print $2}'; }
keys() { c kv get -keys "$@" | sed "s|$ID/||" | xargs; }
basic() { c kv put -flags=42 $ID/a 1 && says 1 c kv get $ID/a && says 42 field $ID/a Flags && says 1 c kv get -stale $ID/a && ! c kv get $ID/none; }
cas() {
	local i; i=$(field $ID/a ModifyIndex)
	c kv put -cas -modify-index="$i" $ID/a 2 && ! c kv put -cas -modify-index="$i" $ID/a 3 &&
		! c kv delete -cas -modify-index="$i" $ID/a && says 2 c kv get $ID/a
}
tree() { c kv put $ID/d/x 1 && c kv put $ID/d/y && says "a d/" keys $ID/ && says "a d/x d/y" keys -separator= $ID/; }
copy() { c kv export $ID/ >one && c kv delete -recurse $ID/ && says "" keys $ID/ && c kv import @one && c kv export $ID/ | cmp - one; }
locks() { # holders allowed, contenders; each notes how many are inside
	local p=(); mkdir "in$1"
	for i in $(seq "$2"); do
		spawn lock "$BIN/consul" lock -n="$1" -timeout=40s "$ID/lock$1" "touch in$1/$i; sleep 2; ls in$1 | wc -l >>seen$1; rm in$1/$i"; p+=("$last")
	done
	wait "${p[@]}"
	is "$(wc -l <"seen$1")" "$2" && is "$(sort -n "seen$1" | tail -1)" "$1"
}
watch() { # type, its option, filter that picks the value
	c kv put $ID/w/k old
	spawn watch "$BIN/consul" watch -type="$1" "$2" "jq -r '$3 | if . then @base64d else \"gone\" end' >>seen.$1"
	within 10 grep -x old "seen.$1" && c kv put $ID/w/k new && within 10 grep -x new "seen.$1" &&
		c kv delete $ID/w/k && within 10 grep -x gone "seen.$1" && stop $last
}
step "put, get, flags, an absent key" basic
step "check-and-set" cas
step "keys with and without separator" tree
step "export, delete, import" copy
step "lock: two contenders, one at a time" locks 1 2
step "semaphore: three contenders, two at a time" locks 2 3
step "watch a key" watch key -key=$ID/w/k .Value
step "watch a prefix" watch keyprefix -prefix=$ID/w/ '.[0].Value'
drop $ID/ >/dev/null
