# shellcheck shell=bash
# For scenarios with real kubelets: machines with containerd and runc, on a bridge. The script that sources this runs three times:
# outside, where it calls run_world; as the world, where it takes its steps; and as each machine.
#   BIN    folder with kubelet and the other programs of Kubernetes
#   TOOLS  folder with containerd, ctr, containerd-shim-runc-v2, runc, a static busybox, etcdctl and etcdutl
#   KEEP=1 keeps the logs of a good run
# Needs root, cgroup v1, overlayfs, python3, jq, curl, ip, unshare, nsenter.
# All runs in namespaces of its own, with no route out. A node sees /, /sys and /proc/sys read-only. The only things made
# outside are a folder below TMPDIR and cgroups below the caller's own, which are removed. Those of CPU and memory are only read.
# shellcheck disable=SC2317 # the functions are called through step and within
CONTROLLERS="devices freezer pids" READ_ONLY="cpu cpuacct cpuset memory"
NET=192.0.2 # node nK has $NET.1K
own_cgroup() { echo "/sys/fs/cgroup/$1$(awk -F: -v c="$1" '$2 == c {print $3}' /proc/self/cgroup)"; }

# ---- outside: makes the cgroups, and removes them when the namespaces have ended
run_world() { # NAME=VALUE...: further variables of the world
	BIN=$(realpath "${BIN:?BIN must name a folder}") TOOLS=$(realpath "${TOOLS:?TOOLS must name a folder}") SELF=$(realpath "$0")
	for p in "$BIN"/kube{adm,let,ctl,-apiserver,-controller-manager,-scheduler} "$TOOLS"/{containerd{,-shim-runc-v2},ctr,runc,busybox,etcd{ctl,utl}}; do
		[ -x "$p" ] || { echo "$p is missing"; exit 2; }
	done
	for c in $CONTROLLERS $READ_ONLY; do
		[ -e "/sys/fs/cgroup/$c/tasks" ] || { echo "skipped: no cgroup v1 hierarchy of its own for $c"; exit 77; }
	done
	W=$(mktemp -d) GROUP=kubeadm-trial-$$ world=
	finish() {
		local status=$?
		[ -z "$world" ] || { kill -9 "$world" 2>/dev/null; wait "$world" 2>/dev/null; }
		for c in $CONTROLLERS; do
			for _ in $(seq 100); do
				[ -d "$(own_cgroup "$c")/$GROUP" ] || break
				find "$(own_cgroup "$c")/$GROUP" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.2
			done
			[ ! -d "$(own_cgroup "$c")/$GROUP" ] || { echo "the cgroup $GROUP of $c is left"; status=1; }
		done
		rm -rf "$W/images.tar" "$W"/n?/lib/containerd
		if [ "$status" = 0 ] && [ -z "${KEEP:-}" ]; then rm -rf "$W"; else echo "logs: $W"; fi
		exit "$status"
	}
	trap finish EXIT
	trap 'exit 1' INT TERM
	for c in $CONTROLLERS; do mkdir "$(own_cgroup "$c")/$GROUP" || exit 1; done
	env -i PATH="$W/bin:$BIN:$TOOLS:/usr/sbin:/usr/bin:/sbin:/bin" HOME="$W" TRIAL_ROLE=world W="$W" GROUP=$GROUP SELF="$SELF" \
		BIN="$BIN" TOOLS="$TOOLS" "$@" unshare --net --mount --pid --fork --kill-child --mount-proc bash "$SELF" &
	world=$!
	wait $world; status=$? world=
	exit $status
}
[ -n "${TRIAL_ROLE:-}" ] || return 0

[ $$ = 1 ] || exit 2 # what follows must never run outside the namespaces

# ---- a node: process 1 of its namespaces, and what systemd would be there
if [ "$TRIAL_ROLE" = node ]; then
	set -e
	N=$W/$1
	hostname "$1"
	mkdir -p "$N"/{lib/tmp,log,etc,etc.work,usr,usr.work,sysctl}
	mount --bind "$W" "$W"
	for d in etc usr; do mount -t overlay overlay -o "lowerdir=/$d,upperdir=$N/$d,workdir=$N/$d.work" /$d; done
	mount --bind "$N/lib" /var/lib; mount --bind "$N/log" /var/log; mount -t tmpfs tmpfs /run
	mount -o remount,bind,ro /
	umount --lazy /sys; mount -t sysfs sysfs /sys; mount -o remount,bind,ro /sys
	mount -t tmpfs tmpfs /sys/fs/cgroup
	for c in $CONTROLLERS $READ_ONLY; do mkdir "/sys/fs/cgroup/$c"; mount -t cgroup -o "$c" cgroup "/sys/fs/cgroup/$c"; done
	for c in $READ_ONLY; do mount -o remount,bind,ro "/sys/fs/cgroup/$c"; done
	echo 1 >/proc/sys/net/ipv4/ip_forward # of this network namespace
	mount --bind /proc/sys /proc/sys; mount -o remount,bind,ro /proc/sys
	# A kubelet would set these six for the whole machine. It gets plain files that already hold its values.
	for s in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		f=$N/sysctl/$(basename "${s%=*}"); echo "${s#*=}" >"$f"; mount --bind "$f" "/proc/sys/${s%=*}"
	done
	for d in /var/lib /run; do mount --make-rshared $d; done
	rm -f /etc/resolv.conf /etc/hosts /etc/machine-id; : >/etc/resolv.conf
	printf '127.0.0.1 localhost\n%s n1\n%s n2\n%s n3\n' $NET.11 $NET.12 $NET.13 >/etc/hosts
	tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
	mkdir -p /etc/cni/net.d /etc/containerd
	echo '{"cniVersion": "0.3.1", "name": "none", "type": "loopback"}' >/etc/cni/net.d/none.conf # pods use the node's network
	cp "$W/containerd.toml" /etc/containerd/config.toml
	ip link set lo up
	set +e
	# runc leaves out a controller that is not mounted, so the caller's limits and niceness hold for the pods too.
	unshare --mount --propagation unchanged sh -c "cd /sys/fs/cgroup && umount $READ_ONLY && cd / && exec containerd" >/var/log/containerd.log 2>&1 &
	touch "$N/up"
	while sleep 0.5; do
		[[ -e /run/kubelet.on && -e /var/lib/kubelet/config.yaml ]] || continue
		# shellcheck source=/dev/null
		. /var/lib/kubelet/kubeadm-flags.env
		read -ra flags <<<"$KUBELET_KUBEADM_ARGS"
		kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
			--config=/var/lib/kubelet/config.yaml --node-ip="$NET.1${1#n}" "${flags[@]}" >>/var/log/kubelet.log 2>&1 &
		echo $! >/run/kubelet.pid; wait $!; rm /run/kubelet.pid
	done
fi

# ---- the world: a bridge, the nodes and the steps
umount --lazy /run/netns 2>/dev/null # this copy would keep the namespaces of others alive
good=0 bad=0
declare -A init
trap 'echo "total $SECONDS s"; echo "$good passed, $bad failed"; exit $((bad > 0))' EXIT
step() { # title, command...; a failure also shows the last lines of the containers named $CONTAINER
	local title=$1 t=$SECONDS word=ok log=$W/step$((good + bad + 1)).log; shift
	if "$@" >"$log" 2>&1; then good=$((good + 1)); else word=FAIL bad=$((bad + 1)); fi
	printf '%-4s %4d s  %s\n' $word $((SECONDS - t)) "$title"
	[ $word = ok ] && return
	{ grep -m 3 -E '^error|\[ERROR' "$log" || tail -n 5 "$log"; find "$W"/n?/log/pods -path "*/$CONTAINER/*.log" -exec tail -qn 1 {} +; } 2>/dev/null | cut -c1-250 | sed 's/^/       /'
	return 1
}
within() { local end=$((SECONDS + $1)); shift; until "$@"; do [ $SECONDS -lt $end ] || return 1; sleep 1; done; }
is() { [ "$1" = "$2" ] || { echo "got '${1:0:200}', wanted '$2'"; return 1; }; }
on() { local n=$1; shift; TMPDIR=/var/lib/tmp nsenter -t "${init[$n]}" --net --mount --uts --ipc --pid --cgroup "$@"; }
all() { local c; for c in "$@"; do eval "$c" || return 1; done; }
configure_containerd() { # the image of the sandbox
	cat >"$W/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.zfs", "io.containerd.snapshotter.v1.devmapper"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$1"
  restrict_oom_score_adj = true # pods get no protection from the OOM killer that the caller has not
  disable_cgroup = true         # and no shares of CPU
  disable_apparmor = true
END
}
kubelet_configuration() {
	cat <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: [none]
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
makeIPTablesUtilChains: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 0%, nodefs.inodesFree: 0%, imagefs.available: 0%}
END
}
bridge() { ip link set lo up && ip link add br0 type bridge && ip addr add $NET.1/24 dev br0 && ip link set br0 up; }
boot() {
	(
		for c in $CONTROLLERS; do
			g=$(own_cgroup "$c")/$GROUP/$1
			mkdir "$g" && echo $BASHPID >"$g/cgroup.procs" || exit 1
		done
		TRIAL_ROLE=node exec unshare --net --mount --uts --ipc --pid --cgroup --fork --mount-proc bash "$SELF" "$1"
	) &
	local parent=$!
	within 20 test -e "$W/$1/up" || return 1
	init[$1]=$(grep -ls "^PPid:.$parent\$" /proc/[0-9]*/status | cut -d/ -f3)
	ip link add "$1" type veth peer name eth0 netns "${init[$1]}" && ip link set "$1" master br0 up &&
		on "$1" ip addr add "$NET.1${1#n}/24" dev eth0 && on "$1" ip link set eth0 up &&
		within 60 on "$1" ctr version && on "$1" ctr -n k8s.io images import "$W/images.tar"
}
