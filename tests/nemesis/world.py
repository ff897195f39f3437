"""A world of its own for a cluster: namespaces of network, processes and mounts that vanish with their first process.

    enter()         in the outer process: runs this program again inside, and returns its exit status
    World(5)        inside: five nodes, each in a network namespace, and a switch that connects them

Everything that the nodes write lies in memory (/run and /dev/shm, mounted anew), every process is a child of this world's init,
and every interface and rule belongs to its namespaces: whatever happens to the test, SIGKILL included, nothing stays.
"""

import contextlib
import errno
import itertools
import os
import re
import shutil
import signal
import struct
import subprocess
import sys
import threading
import time

import requests

import nodes
from credentials import Protection, write_private
from log_pipe import LogPipe
from nodes import BUILD, bearer, is_alive, wait_until
from offline import wrong_clock
from principals import Access
from under_load import leader_of, status

INSIDE = "HOLDFAST_NEMESIS_WORLD"
UNSHARE = ["unshare", "--net", "--pid", "--mount", "--mount-proc", "--fork", "--kill-child", "--"]
DIRECTORY = "/run/hf"
DISK_BYTES = 512 << 20  # of each node
FILLER_BYTES = 32 << 20  # left free when a disk is shrunk: more than its node writes meanwhile
PEERS = "10.77.0.0/28"  # the nodes; the clients are outside of it
CLIENTS = "10.77.0.254/24"
SICK_DISK = os.path.join(BUILD, "tests/system/preload/sick_disk.so")
BAD_SECTORS = os.path.join(BUILD, "tests/nemesis/preload/bad_sectors.so")
SECTOR_BYTES = 4096
DELAY = os.path.join(BUILD, "tests/nemesis/delay")


def is_inside():
    return INSIDE in os.environ


def why_not():
    """Why there can be no such world here; None when there can."""
    if os.geteuid() != 0:
        return "needs root"
    tried = subprocess.run([*UNSHARE, "true"], capture_output=True, text=True, check=False)
    return None if tried.returncode == 0 else f"no namespaces here: {tried.stderr.strip()}"


def enter():
    """The outer process: ends the inner ones when it is ended itself."""
    ended = []
    command = ["setpriv", "--pdeathsig", "KILL", *UNSHARE, sys.executable, *sys.argv]
    with subprocess.Popen(command, env={**os.environ, INSIDE: "1"}, stdin=subprocess.DEVNULL) as inner:

        def on_signal(number, _frame):
            ended.append(128 + number)
            inner.kill()

        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the inner one sums up what it has
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, on_signal)
        code = inner.wait()
    return ended[0] if ended else code


def run(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{' '.join(command)}: {done.stderr}"
    return done.stdout


class Node(nodes.Node):
    """In a network namespace named as it is, with shims for disk and clock that do nothing until they are told."""

    def __init__(self, world, node_id, options, program):
        super().__init__(world, node_id, options, program)
        self.number = len(world.all) + 1
        self.address = f"10.77.0.{self.number}"
        self.http, self.peer = f"{self.address}:8080", f"{self.address}:9000"
        self.url = f"http://{self.http}"
        self.consul = self.options["consul-listen"] = f"{self.address}:8500"
        self.may_end = False  # by itself: its disk was such that it cannot start
        self.may_forget = False  # past revisions, in this round, as when its disk has failed or was short of space
        self.log_pipe = LogPipe(self.log_path)
        self.sickness, self.clock = self.data + ".disk", self.data + ".clock"
        self.bad_sectors = self.data + ".sectors"
        self.set_clock(0)
        os.mkdir(self.data)
        run("mount", "-t", "tmpfs", "-o", f"mode=700,size={DISK_BYTES}", "tmpfs", self.data)
        self.plug_in()

    def plug_in(self):
        run("ip", "netns", "add", self.id)
        run("ip", "link", "add", f"to-{self.id}", "type", "veth", "peer", "name", "eth0", "netns", self.id)
        run("ip", "link", "set", f"to-{self.id}", "master", "switch", "up")
        run("ip", "-n", self.id, "address", "add", f"{self.address}/24", "dev", "eth0")
        run("ip", "-n", self.id, "link", "set", "eth0", "up")
        run("ip", "-n", self.id, "link", "set", "lo", "up")

    def command(self):
        return ["ip", "netns", "exec", self.id, *super().command()]

    def launch(self, **environment):
        clock = wrong_clock(file=self.clock)
        shims = clock | {
            "LD_PRELOAD": f"{SICK_DISK} {BAD_SECTORS} {clock['LD_PRELOAD']}",
            "BAD_SECTORS": self.bad_sectors,
            "SICK_DISK": self.sickness,
        }
        return super().launch(**shims, **environment)

    def logged(self):
        """The size of its log, over all its starts."""
        return os.path.getsize(self.log_path)

    def log_from(self, logged):
        with open(self.log_path, "rb") as f:
            f.seek(logged)
            return f.read().decode(errors="replace")

    def has_paused_window(self):
        """After a lack of space or an error, a node keeps the past only in memory for a minute."""
        lines = re.findall("opened the history|the window is kept in memory only|the history is kept on disk again", self.log_from(0))
        return lines[-1:] == ["the window is kept in memory only"]

    def is_up(self):
        return self.process is not None and self.process.poll() is None

    def be_there(self):
        """It answers, or starts now if it was right to end. A stalled log may have lost the line that a new worker is ready."""
        wait_until(lambda: not self.is_up() or status(self), f"an answer of {self.id}")
        if not self.is_up():
            assert self.may_end, f"{self.id} ended with status {self.process.returncode}:\n{self.log()}"
            self.start()
        self.may_end = False

    def set_clock(self, seconds):
        """So far from the right time. Renamed into place: nobody reads half of it."""
        with open(self.clock + ".new", "w", encoding="ascii") as f:
            f.write(f"{seconds:+d}\n")
        os.rename(self.clock + ".new", self.clock)

    def fall_ill(self, how):
        self.may_end = how == "broken"
        self.may_forget |= how.split()[0] in ("fail", "broken")
        with open(self.sickness, "w", encoding="ascii") as f:
            f.write(how)

    def take_failed_sync(self):
        """The process and the file of the sync that fall_ill("fail") has hit; None if there is none yet."""
        with contextlib.suppress(FileNotFoundError), open(self.sickness + ".failed", encoding="utf-8") as f:
            if note := re.fullmatch(r"(\d+) (.*)\n", f.read()):
                os.unlink(f.name)
                return int(note[1]), note[2]
        return None

    def spoil_sector(self, file, offset):
        """file: its os.stat(). The sector with that byte cannot be read any more."""
        sector = struct.pack("=3Q", file.st_dev, file.st_ino, offset - offset % SECTOR_BYTES)
        with open(self.bad_sectors, "a+b") as f:
            f.seek(0)
            if sector not in f.read():
                f.write(sector)

    def limit_disk(self, room):
        """It counts as full once it has written that many more bytes."""
        self.may_forget = True
        mark = wait_until(lambda: status(self), f"the status of {self.id}")["free_mark"]
        self.resize_disk(shutil.disk_usage(self.data).used + mark + room)

    def recover(self):
        for path in (self.sickness, self.sickness + ".failed", self.bad_sectors, self.filler()):
            if os.path.exists(path):
                os.unlink(path)
        self.resize_disk(DISK_BYTES)

    def empty_disk(self):
        for name in os.listdir(self.data):
            path = os.path.join(self.data, name)
            shutil.rmtree(path) if os.path.isdir(path) and not os.path.islink(path) else os.unlink(path)

    def resize_disk(self, size):
        run("mount", "-o", f"remount,size={size}", self.data)

    def filler(self):
        return os.path.join(self.data, "filler")

    def fill_up(self):
        """Somebody else takes what is left of its disk."""
        self.may_end = self.may_forget = True
        # The disk is memory, and a virtual machine can take ten seconds to allocate all of it. Shrinking is immediate.
        disk = shutil.disk_usage(self.data)
        if disk.free > FILLER_BYTES:
            self.resize_disk(disk.used + FILLER_BYTES)
        fd = os.open(self.filler(), os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            size, step = os.fstat(fd).st_size, 1 << 20
            while step >= 4096:
                try:
                    os.posix_fallocate(fd, size, step)
                    size += step
                except OSError as e:
                    assert e.errno == errno.ENOSPC, e
                    step //= 2
        finally:
            os.close(fd)


class Clone(Node):
    """A second node with the id of a member: another disk, other addresses. It is none of world.all."""

    def __init__(self, world, member):
        options = {name: value for name, value in member.options.items() if name != "members"}
        options["join"] = ", ".join(f"https://{n.https}" if n.https else n.http for n in world.all)
        world.trust_members(options)
        super().__init__(world, "clone", options, member.program)
        self.member = member
        world.protect(self)

    def command(self):
        return [self.member.id if word == self.id and before == "--id" else word
                for before, word in itertools.pairwise(["", *super().command()])]

    def vanish(self):
        if self.is_up():
            kill_at_once([self])
        run("umount", self.data)
        run("ip", "link", "delete", f"to-{self.id}")
        run("ip", "netns", "delete", self.id)


class World(nodes.Nodes):
    NODE, PROTECTION = Node, Protection
    WORKLOADS = None  # the names of those that run here; None for all

    def __init__(self, count, tls=None, access=False, keeps_past=False):
        """tls: None, or one of Protection.KINDS. keeps_past: the archives have room for all revisions of a round."""
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
        run("mount", "-t", "tmpfs", "-o", "mode=1777", "tmpfs", "/dev/shm")  # where a killed libfaketime leaves something
        os.mkdir(DIRECTORY)
        super().__init__(DIRECTORY)
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "switch", "type", "bridge")
        run("ip", "address", "add", CLIENTS, "dev", "switch")
        run("ip", "link", "set", "switch", "up")
        self.before_nodes()
        self.lock = threading.Lock()
        self.cut = set()  # (from, to): what is sent does not arrive
        self.refused = False  # and whoever sent it is told so, by the reset of its connection
        self.secluded = None  # a node that hears no other, whatever the partition
        self.loss = 0  # per cent of what nodes send each other
        self.delays = []  # the processes that hold back what nodes send each other
        self.stopped = 0  # packets that were dropped or delayed
        self.damaged = set()  # HTTP addresses of the nodes whose state was damaged in this round
        self.lost = []  # nodes on an empty disk, that have to be added again
        # A request is given up before its client gives up, so that what is answered then is in the histories. Logs are
        # cut within seconds, as is the window, and an image takes its time.
        small = {"log_segment": "128KiB", "log_budget": "512KiB", "raft_image_rate": "4MiB"}
        # The index of an archive counts as memory, and in 256 KiB it reaches back only about 12,000 revisions.
        small["window_memory"], small["window_disk"] = ("1MiB", "128MiB") if keeps_past else ("256KiB", "512KiB")
        self.tls, self.keeps_past = tls, keeps_past
        self.protect = self.PROTECTION(self, tls) if tls else lambda node: node
        names = {"peer_tls_names": "clone"} if tls == "certificates" else {}
        self.conf = write_private(os.path.join(DIRECTORY, "all.conf"), "")  # for options that a nemesis sets by a reload
        self.cluster(count, self.protect, **names, config=self.conf, limits_request="1s", state_scrub="1s", **small)
        self.access = Access(leader_of(self.all)).switch(True) if access else None
        for node in self.all if access else []:
            node.options["cluster-token-file"] = write_private(node.data + ".token", self.access.admin)  # from its next start on

    def before_nodes(self):
        """For a subclass. The network is there."""

    def traits(self):
        """How it is set up, in words."""
        return [f"{len(self.all)} nodes", self.tls or "plain", *["access"] * bool(self.access)]

    def trust_members(self, options):
        """For the options of a node without a list of members, which would know no names of certificates to trust."""
        if self.tls == "certificates":
            options["peer-tls-names"] += "".join(f", {n.id}" for n in self.all)

    def begin_round(self):
        self.damaged.clear()
        for node in self.all:
            node.may_forget = node.has_paused_window()

    def as_admin(self):
        """The headers for an operator's requests. Workloads show a token that is no admin's."""
        return bearer(self.access.admin) if self.access else {}

    def node(self, node_id="n1", program=None, **options):
        options = {name.replace("_", "-"): value for name, value in options.items()}
        node = self.NODE(self, node_id, options, program or os.path.join(BUILD, "holdfastd"))
        self.all.append(node)
        return node

    # --- the network ---

    def rules(self, node):
        """What the node does with packets of others, as iptables-restore takes it."""
        rules = []
        for sender in sorted(a.address for a, b in self.cut if b is node):
            if self.refused:
                rules.append(f"-A INPUT -s {sender} -p tcp --tcp-flags RST RST -j ACCEPT")
                rules.append(f"-A INPUT -s {sender} -p tcp -j REJECT --reject-with tcp-reset")
            rules.append(f"-A INPUT -s {sender} -j DROP")
        if node is self.secluded:
            rules.append(f"-A INPUT -s {PEERS} -j SECLUDED")
        if self.loss:
            rules.append(f"-A INPUT -s {PEERS} -m statistic --mode random --probability {self.loss / 100} -j DROP")
        if self.delays:
            rules.append(f"-A INPUT -s {PEERS} -j NFQUEUE --queue-num 0 --queue-bypass")
        return "\n".join(["*filter", ":INPUT ACCEPT [0:0]", ":SECLUDED - [0:0]", "-A SECLUDED -j DROP", *rules, "COMMIT", ""])

    def rewire(self):
        for node in self.all:
            self.stopped += self.count_stopped(node)
            run("ip", "netns", "exec", node.id, "iptables-restore", text=self.rules(node))

    @staticmethod
    def count_stopped(node):
        """How many packets met the rules of the network's nemeses."""
        listed = run("ip", "netns", "exec", node.id, "iptables", "-nvxL", "INPUT")
        return sum(int(line.split()[0]) for line in listed.splitlines()[2:] if "SECLUDED" not in line)

    def partition(self, cut, refused=False):
        with self.lock:
            self.cut, self.refused = set(cut), refused
            self.rewire()

    def seclude(self, node):
        with self.lock:
            self.secluded = node
            self.rewire()

    def lose(self, per_cent):
        with self.lock:
            self.loss = per_cent
            self.rewire()

    def delay(self, least_ms, jitter_ms):
        with self.lock:
            for node in self.all:
                command = ["ip", "netns", "exec", node.id, DELAY, "0", str(least_ms), str(jitter_ms)]
                self.delays.append(subprocess.Popen(command, stdin=subprocess.DEVNULL))
            self.rewire()

    def delay_no_more(self):
        with self.lock:
            for process in self.delays:
                assert process.poll() is None, "what was to delay packets has ended"
                process.kill()
                process.wait()
            self.delays = []
            self.rewire()

    # --- all of it ---

    def heal(self):
        """Whatever was done: the network is whole, clocks are right, disks well, and every node runs."""
        self.partition([])
        self.lose(0)
        if self.delays:
            self.delay_no_more()
        for node in self.all:
            node.log_pipe.resume()
            node.set_clock(0)
            node.recover()
            if node.is_up():
                node.thaw()
        for node in self.all:
            node.be_there()
        while self.lost:
            self.add_again(self.lost.pop())

    def lose_disk(self, node):
        """It starts on an empty one."""
        kill_at_once([node])
        node.empty_disk()
        self.lost.append(node)
        node.launch()

    def ask_about(self, node, method, path, **fields):
        """A change of members, asked of the others in turn until it is answered as wanted; False: not in so many seconds."""
        others = itertools.cycle([n for n in self.all if n is not node])
        end = time.monotonic() + nodes.PATIENCE * 2
        while time.monotonic() < end:
            try:
                if requests.request(method, next(others).url + path, headers=self.as_admin(), timeout=5, **fields).status_code in (200, 404):
                    return True
            except requests.RequestException:
                pass
            time.sleep(0.1)
        return False

    def add_again(self, node):
        query, body = {"wait": "voter", "timeout": "4s"}, {"id": node.id, "peer": node.peer}
        assert self.ask_about(node, "POST", "/v1/members", params=query, json=body), f"{node.id} is not taken back"

    def dissolve(self):
        """So that there is room for another one."""
        self.clean_up()
        for process in self.delays:
            process.kill()
            process.wait()
        for node in self.all:
            run("ip", "link", "delete", f"to-{node.id}")  # at once; with its namespace it would go some time later
            run("ip", "netns", "delete", node.id)
        run("ip", "link", "delete", "switch")
        run("umount", "--lazy", "/dev/shm")
        run("umount", "--lazy", "/run")  # the network namespaces go with their last process


def kill_at_once(victims):
    """kill -9 of all their processes, with nothing in between."""
    pids = [pid for node in victims for pid in node.pids()]
    for pid in pids:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
    for node in victims:
        node.process.wait()
    wait_until(lambda: not any(map(is_alive, pids)), "the death of all")
