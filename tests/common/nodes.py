"""Nodes as real processes, each with a data directory and addresses of its own.

    nodes = Nodes(directory)        # for their data and logs
    n1 = nodes.node("n1")           # made, not started
    n1.start()                      # returns when its workers are at work
    requests.put(n1.url + "/v1/kv/a", data=b"1")
    n1.kill("consensus")            # kill -9 of that worker
    a, b, c = nodes.cluster(3)      # started, with a static list of members
    nodes.clean_up()                # whatever is left is killed by its pid

A process belongs to a test when its environment says so. What is waited for in vain is an AssertionError.
BUILD says which build is tested (default: build); that of the sanitizers is build/asan.
A node has two HTTP workers, as on a machine with four cores. HTTP_WORKERS gives it another number.
"""

import contextlib
import functools
import glob
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import uuid

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
SUPERVISOR = os.path.join(BUILD, "holdfastd")
SANITIZED = os.path.basename(BUILD) == "asan"
PATIENCE = 30.0  # seconds: the end of any waiting; nothing is asserted about how long it took
HTTP_WORKERS = int(os.environ.get("HTTP_WORKERS", "2"))  # of a node, unless its test asks for another number
TOKEN = "HOLDFAST_TOKEN"  # the variable with the token that clients show by default (principals.py)


def new_directory():
    """For nodes. tests/run gives each job a place, in memory unless it needs a disk. The paths of sockets must be short."""
    return tempfile.mkdtemp(prefix="hf-", dir=os.environ.get("JOB_DIR") or os.environ.get("NODES_DIR") or "/tmp")


def bearer(token=None):
    """The headers that show this token, or the default one."""
    token = os.environ.get(TOKEN) if token is None else token
    return {"Authorization": f"Bearer {token}"} if token else {}


def wait_until(condition, what="the condition", seconds=PATIENCE):
    """Returns the first true value of condition()."""
    began = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - began
        if waited > seconds:
            raise AssertionError(f"waited {seconds:g} s in vain for {what}")
        # A hundred questions a second would take the processor from the nodes that are waited for.
        time.sleep(min(0.01 + waited / 20, 0.1))


def wait_all_workers(condition, what):
    """For a condition that opens a connection, which any HTTP worker may get. A reload is logged before the workers apply it."""
    wait_until(lambda: all(condition() for _ in range(20)), what)


def is_free(port, reuse=True):
    """Without `reuse`, also the closed connections that linger on a port count."""
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
        try:
            s.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


def claim_ports():
    """Claims a hundred ports at a time, with the name of a socket that exists as long as this process. Other test processes
    pick ports, too, and a node's ports are free while it is down. The kernel never assigns these ports by itself."""
    claims = []
    for first in random.sample(range(12000, 32000, 100), 200):
        claim = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        claims.append(claim)
        try:
            claim.bind(f"\0holdfast-test-ports-{first}")
        except OSError:
            continue
        yield from range(first, first + 100)


claimed_ports = claim_ports()


def claim_other_ports():
    """A forked process would go on with its parent's claim, and pick the same ports as its siblings."""
    global claimed_ports  # pylint: disable=global-statement
    claimed_ports = claim_ports()


os.register_at_fork(after_in_child=claim_other_ports)


def free_port():
    """A free port; never the same one twice in a run."""
    return next(port for port in claimed_ports if is_free(port, reuse=False))


def port_of(address):
    return int(address.rsplit(":", 1)[1])


def read_text(path):
    with open(path, encoding="utf-8", errors="replace") as f:
        return f.read()


def anonymous_bytes(pid):
    """Its resident memory without mapped files, whose pages the kernel can drop."""
    return int(read_text(f"/proc/{pid}/status").split("\nRssAnon:")[1].split()[0]) << 10


def children_of(pid):
    """{pid: command line} of its child processes. Those that have ended have no command line."""
    while True:
        # If a child is reaped in the meantime, the kernel may skip the next one, so the list is read again.
        with contextlib.suppress(OSError):
            lists = map(read_text, glob.glob(f"/proc/{pid}/task/*/children"))
            commands = {int(child): read_text(f"/proc/{child}/cmdline") for child in " ".join(lists).split()}
            return {child: command.replace("\0", " ").strip() for child, command in commands.items() if command}


def is_alive(pid):
    """A zombie keeps its sockets and locks until its other threads have ended too."""
    try:
        with open(f"/proc/{pid}/stat") as f:
            stat = f.read()
    except OSError:
        return False
    fields = stat[stat.rindex(")") + 2 :].split()
    state, threads = fields[0], int(fields[17])
    return state != "Z" or threads > 1


def is_asleep(pid):
    """Do all its threads wait for something?"""
    try:
        return all("\nState:\tS" in read_text(f"/proc/{pid}/task/{thread}/status") for thread in os.listdir(f"/proc/{pid}/task"))
    except (FileNotFoundError, ProcessLookupError):  # a thread has just ended
        return False


def kill_those(pids):
    """Kills (-9) all that still run. A worker may have ended by itself, because its supervisor has."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def remove_files_of_faketime(log):
    """libfaketime leaves two files for each process that does not end by exit(). The log names the processes."""
    for pid in set(re.findall(r"\w\[(\d+)\] ", log)):
        for name in "faketime_shm", "sem.faketime_sem":
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"/dev/shm/{name}_{pid}")


@functools.cache
def knows_listen_first(program):
    """An earlier release, which BUILD may name, would refuse the option."""
    with open(program, "rb") as f:
        return b"listen_first" in f.read()


class Node:
    def __init__(self, nodes, node_id, options, program):
        self.nodes = nodes
        self.id = node_id
        self.data = os.path.join(nodes.directory, node_id)
        self.http = f"127.0.0.1:{free_port()}"
        self.peer = f"127.0.0.1:{free_port()}"
        self.url = f"http://{self.http}"
        self.listen_host = None  # it listens there, whatever host its addresses have; "" for every interface
        self.https = None  # HOST:PORT of a second listener, which speaks TLS (credentials.py)
        self.log_path = self.data + ".log"
        self.options = {"http-workers": str(HTTP_WORKERS), **options}  # names as in [section] name, "section-name"
        self.program = program
        self.process = None
        self.launches = 0
        self.log_pipe = None  # a LogPipe: the node writes to that, and it into the log
        self.had_wrong_clock = False
        self.seen = 0  # how much of the log belongs to earlier starts

    @property
    def host(self):
        return self.peer.rsplit(":", 1)[0]

    def take_name(self, name, peer_port=None):
        """Its addresses get this host (name_server.py). It advertises them, unless its options name others."""
        self.http, self.peer = f"{name}:{port_of(self.http)}", f"{name}:{peer_port or port_of(self.peer)}"
        self.url = f"http://{self.http}"
        self.options = {"http-advertise": self.http, "peer-advertise": self.peer} | self.options

    def bound(self, address):
        """Where it listens for this address of its own."""
        return address if self.listen_host is None else f"{self.listen_host}:{port_of(address)}"

    def command(self):
        listen = self.bound(self.http) + (f", tls://{self.bound(self.https)}" if self.https else "")
        flags = ["--id", self.id, "--data", self.data, "--http", listen, "--peer", self.bound(self.peer)]
        for name, value in self.options.items():
            flags += [f"--{name}", str(value)]
        return [self.program, *flags, *self.short_listening("--")]

    def short_listening(self, prefix):
        """The flags that spare a new node the wait for an old cluster. One that may have lost its disk gets none."""
        is_new = self.launches <= 1 and sum(node.id == self.id for node in self.nodes.all) == 1
        is_alone = "join" not in self.options and "," not in self.options.get("members", "")
        if is_new and is_alone and self.program == SUPERVISOR and knows_listen_first(SUPERVISOR):
            return [f"{prefix}cluster-listen-first=1ms"]
        return []

    def launch(self, **environment):
        """Starts the supervisor without waiting."""
        assert self.process is None or self.process.poll() is not None
        self.launches += 1
        self.seen = os.path.getsize(self.log_path) if os.path.exists(self.log_path) else 0
        own = self.nodes.environment()
        if "ASAN_OPTIONS" in environment:  # without ours, nobody would read its reports
            environment["ASAN_OPTIONS"] = f"{own['ASAN_OPTIONS']}:{environment['ASAN_OPTIONS']}"
        with open(self.log_path, "ab") as log:
            output = log if self.log_pipe is None else self.log_pipe.to
            self.process = subprocess.Popen(
                self.command(),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env={**os.environ, **own, **environment},
            )
        self.had_wrong_clock |= "FAKETIME_DONT_FAKE_MONOTONIC" in environment
        return self

    def start(self, **environment):
        """Starts the supervisor and waits until all workers are ready and connected."""
        self.launch(**environment)
        self.wait_workers()
        return self

    def wait_workers(self):
        wanted = 1 + int(self.options["http-workers"])

        def at_work():
            if self.process.poll() is not None:
                raise AssertionError(f"{self.id} ended with status {self.process.returncode}:\n{self.log()}")
            pids = {name: pid for name, pid in self.workers().items() if name != "backup"}
            log = self.log()
            said = re.findall(r"is (?:ready|at work) pid=(\d+)", log)
            return len(pids) == wanted and all(str(pid) in said for pid in pids.values()) and are_connected(log)

        def are_connected(log):
            """The consensus worker connects to the HTTP workers when it is at work. A standby has none, and fake workers don't."""
            started = re.findall(r"consensus worker started pid=\d+ generation=(\d+)", log)
            if not started or self.program != SUPERVISOR:
                return True
            return len(re.findall(f"the consensus worker (is there )?generation={started[-1]} ", log)) >= wanted - 1

        wait_until(at_work, f"the workers of {self.id}")

    def log(self):
        """The log since the last start."""
        with open(self.log_path, "rb") as f:
            f.seek(self.seen)
            return f.read().decode(errors="replace")

    def wait_log(self, pattern, seconds=PATIENCE):
        return wait_until(lambda: re.search(pattern, self.log()), f"/{pattern}/ in the log of {self.id}", seconds)

    def workers(self):
        """{"consensus": pid, "http 0": pid ...} of the running workers."""
        found = {}
        for pid, command in children_of(self.process.pid).items():
            if command.startswith("holdfast-worker "):
                found[command.removeprefix("holdfast-worker ")] = pid
        return found

    def http_workers(self):
        """The same for the HTTP workers alone. The kernel gives a connection to any of them."""
        return {name: pid for name, pid in self.workers().items() if name.startswith("http ")}

    def pids(self):
        """The pids of all its processes, the supervisor first."""
        return [self.process.pid, *self.workers().values()]

    def signal(self, number, name=None):
        """Sends a signal to one worker or to the supervisor."""
        os.kill(self.workers()[name] if name else self.process.pid, number)

    def hang_up(self):
        """Sends SIGHUP, and returns what the supervisor says about the reload."""
        seen = len(self.log())
        self.signal(signal.SIGHUP)
        return wait_until(lambda: re.search(r"the configuration was (?:not )?reloaded.*\n", self.log()[seen:]), "an answer to HUP")[0]

    def kill(self, name=None):
        """Kills (-9) one worker or the supervisor. Returns its pid when it has ended."""
        pid = self.workers()[name] if name else self.process.pid
        os.kill(pid, signal.SIGKILL)
        if name is None:
            self.process.wait()
        wait_until(lambda: not is_alive(pid), f"the death of {pid}")
        return pid

    def kill_http_workers(self):
        """Kills (-9) all HTTP workers at once, and so ends every client's connection."""
        pids = self.http_workers().values()
        kill_those(pids)
        wait_until(lambda: not any(map(is_alive, pids)), "the death of the HTTP workers")

    def kill_all(self):
        """Kills (-9) all processes of the node at once."""
        pids = self.pids()
        kill_those(pids)
        self.process.wait()
        wait_until(lambda: not any(map(is_alive, pids)), "the death of all")

    def freeze(self):
        for pid in self.pids():
            os.kill(pid, signal.SIGSTOP)

    def thaw(self):
        for pid in self.pids():
            os.kill(pid, signal.SIGCONT)

    def wait_exit(self):
        """Waits for the supervisor, and returns its exit status."""
        try:
            return self.process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"{self.id} does not end:\n{self.log()}")

    def stop(self):
        """Stops the node with SIGTERM, and returns its exit status."""
        self.process.send_signal(signal.SIGTERM)
        return self.wait_exit()

    def uncount(self, keep_numbers=False):
        """Gives its state an earlier layout, without value files and record numbers. The node must not be running."""
        subprocess.run([os.path.join(BUILD, "tests/system/tool/uncount"), self.data, *["--keep-numbers"] * keep_numbers], check=True)
        shutil.rmtree(os.path.join(self.data, "window"), ignore_errors=True)  # it points into the value files

    def value_files(self):
        """The paths of the value files of its state, the oldest first."""
        return sorted(glob.glob(os.path.join(self.data, "state", "values.*")))

    def ports_are_free(self):
        return all(is_free(port_of(address)) for address in (self.http, self.peer))


def restart_all(nodes):
    """Kills (-9) all of them, and starts them again."""
    for node in nodes:
        node.kill_all()
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_workers()


def failed_assertions(log_paths):
    told = []
    for path in filter(os.path.isfile, set(log_paths)):
        with open(path, errors="replace") as f:
            told += [line for line in f if "an internal check has failed" in line or ": Assertion `" in line]
    return told


class Nodes:
    def __init__(self, directory, **options):
        """All its nodes get these options, unless node() is given others."""
        self.directory = directory
        self.options = options
        self.mark = uuid.uuid4().hex
        self.all = []
        self.on_new = lambda node: node  # called for each node that is made

    def node(self, node_id="n1", program=None, **options):
        """A node, not started. Options by flag, with _ for each -: raft_election="300ms". None leaves one out."""
        options = {name.replace("_", "-"): value for name, value in (self.options | options).items() if value is not None}
        node = Node(self, node_id, options, program or SUPERVISOR)
        self.all.append(node)
        self.on_new(node)
        return node

    def cluster(self, count, prepare=lambda node: node, **options):
        """Starts nodes n1, n2 ... that form a cluster with a static list of members. Calls prepare(node) for all of them first."""
        made = [prepare(self.node(f"n{i + 1}", **options)) for i in range(count)]
        members = ", ".join(f"{n.id}={n.options.get('peer-advertise', n.peer)}" for n in made)
        for n in made:
            n.options["members"] = members
            n.launch()
        for n in made:
            n.wait_workers()
        return made

    def environment(self):
        """The environment of this test's processes."""
        report = f"log_path={self.directory}/report"
        options = {name: f"{os.environ.get(name, '')}:{report}" for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS")}
        options["ASAN_OPTIONS"] += ":detect_stack_use_after_return=1"
        return {"HOLDFAST_TEST": self.mark, **options}

    def take_reports(self):
        """The failed assertions in the nodes' logs, and the sanitizers' reports about all these processes since the last call."""
        told = failed_assertions(node.log_path for node in self.all)
        for path in glob.glob(os.path.join(self.directory, "report.*")):
            with open(path, errors="replace") as f:
                told.append(f.read())
            os.unlink(path)
        return told

    def end_in_order(self):
        """Stops every running node with SIGTERM. Leaves those that don't end."""
        running = [node for node in self.all if node.process is not None and node.process.poll() is None]
        for node in running:
            node.thaw()
            node.process.send_signal(signal.SIGTERM)
        for node in running:
            try:
                node.process.wait(PATIENCE)
            except subprocess.TimeoutExpired:
                pass

    def left_over(self):
        """The pids of all processes that this test started."""
        mark = f"HOLDFAST_TEST={self.mark}".encode()
        found = []
        for entry in os.listdir("/proc"):
            if not entry.isdigit():
                continue
            try:
                with open(f"/proc/{entry}/environ", "rb") as f:
                    if mark in f.read().split(b"\0"):
                        found.append(int(entry))
            except OSError:
                continue
        return [pid for pid in found if is_alive(pid)]

    def clean_up(self):
        os.environ.pop(TOKEN, None)
        kill_those(self.left_over())
        for node in self.all:
            if node.process is not None:
                node.process.wait()
        wait_until(lambda: not self.left_over(), "the end of all processes")
        for node in self.all:
            if node.had_wrong_clock:
                remove_files_of_faketime(read_text(node.log_path))
            if node.log_pipe is not None:
                node.log_pipe.close()
                node.log_pipe = None

    def close(self):
        """Ends all processes and removes the directory. Then it fails if there are reports, because a worker survives a failed check."""
        self.clean_up()
        reports = self.take_reports()
        shutil.rmtree(self.directory)
        assert not reports, "\n".join(reports)
