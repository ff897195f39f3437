#!/bin/bash
# vip-manager (version 2 or later) moves an address with Patroni's leader key. Debian builds it without Consul.
# It makes an interface, so run it as root inside a network namespace that has only lo, with the store in it.
# shellcheck source=tests/compatibility/scenarios/lib.sh
. "$(dirname "$0")/lib.sh"
speaks etcd
[ "$(ip -o link | wc -l)" = 1 ] || { echo "needs a network namespace with only lo"; bad=1; exit; }
KEY=$ID/leader VIP=127.25.0.10
tidy() { ip link del vip0 2>/dev/null; }
holds() { is "$(ip -o addr show dev vip0 | grep -c " $VIP/")" "$1"; }
begin() {
	ip link add vip0 type veth peer name vip1 && ip link set vip0 up && ip link set vip1 up && put $KEY n0 || return 1
	spawn vip "$BIN/vip-manager" --dcs-type="$KIND" --dcs-endpoints="http://$ADDR" --trigger-key=$KEY --trigger-value=n0 \
		--ip=$VIP --netmask=32 --interface=vip0
	within 20 holds 1
}
leader() { put $KEY "$1" && within 20 holds "$2"; }
step "takes the address as leader" begin || exit
step "gives it up for another leader" leader n1 0
step "takes it again" leader n0 1
drop $ID/ >/dev/null
