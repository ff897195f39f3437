"""Three real nodes under callgrind, whose event loops take turns in a fixed order, by a clock that only this file moves.

So their work does not depend on the speed or the load of the machine. tests/bench/preload/lockstep.c is the other end.
"""

import collections
import contextlib
import math
import os
import re
import select
import socket
import struct
import tempfile
import time

import callgrind
from machine import BUILD  # first: the path of tests/common comes with it
from usage import page_faults

from nodes import Node, Nodes, children_of, read_text

PRELOAD = os.path.join(BUILD, "tests/bench/preload/lockstep.so")
START_US = 3000000000 * 10**6
RUN, INSTRUMENT, DUMP = range(3)
NODES = 3
PATIENCE = 300  # real seconds for one turn, or for the start of a process
PATIENCE_US = 20 * 10**6  # on the nodes' clock, for an answer
STANDSTILL_SECONDS = 3  # real time in which the nodes must do nothing, or a busy machine would get higher counts
LATE_PACKET_MS = 50  # real time in which a packet may still be on its way through the kernel
# Polling would never end on this clock. Workers and cache would follow the machine, and large segments take long to fill.
OPTIONS = {"node_poll": "0s", "http_workers": 1, "state_cache": "64MiB", "log_segment": "16MiB"}


def are_readable(fds, milliseconds=0):
    poll = select.poll()
    for fd in fds:
        poll.register(fd, select.POLLIN)
    return bool(poll.poll(milliseconds))


class Loop:
    """The event loop of one process. Between two calls of this class it waits for an order, and all other threads sleep."""

    def __init__(self, connection, now_us):
        self.connection = connection
        connection.settimeout(PATIENCE)
        self.pid = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
        self.role = read_text(f"/proc/{self.pid}/cmdline").rpartition("holdfast-worker\0")[2][:4]
        self.epoll_fd, self.threads, self.switches = None, {}, {}
        self.wake_ups = self.dumps = 0
        self.read_report(now_us)

    def close(self):
        self.connection.close()
        for fd in (self.epoll_fd, *self.threads.values()):
            os.close(fd)

    def read_report(self, now_us, after_turn=True):
        report, fds, _, _ = socket.recv_fds(self.connection, 32, 1)
        if not report:
            raise RuntimeError(f"process {self.pid} has ended")
        if self.epoll_fd is not None:
            os.close(self.epoll_fd)
        self.epoll_fd = fds[0]
        timeout_ms, self.syncs, self.own_calls, self.copied = struct.unpack("4q", report)
        if after_turn:
            self.sleeps = timeout_ms != 0 and not are_readable(fds)
            # libevent rounds a deadline down to a microsecond.
            self.due_us = math.inf if timeout_ms < 0 else now_us + timeout_ms * 1000 + bool(timeout_ms)
            self.wait_for_threads()

    def look_at_threads(self):
        """Returns {thread: (whether it sleeps, how often it has left a processor)}."""
        seen = {}
        for thread in map(int, os.listdir(f"/proc/{self.pid}/task")):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
                if thread not in self.threads:
                    self.threads[thread] = os.open(f"/proc/{self.pid}/task/{thread}/status", os.O_RDONLY)
                status = os.pread(self.threads[thread], 8192, 0)
                seen[thread] = b"\nState:\tS" in status, status[status.index(b"\nvoluntary_ctxt") :]
        return seen

    def wait_for_threads(self):
        """Waits until the lanes and NNG's threads have done what they were given. Each that has run counts as one wake-up."""

        def others(threads):
            return {thread: state for thread, state in threads.items() if thread != self.pid}

        seen, earlier, deadline = self.look_at_threads(), None, time.monotonic() + PATIENCE
        if others(seen) == self.switches:
            return False
        # A thread also sleeps while it waits for valgrind's lock. Then another one runs, and two looks differ.
        while seen != earlier or not all(sleeps for sleeps, _ in seen.values()):
            if time.monotonic() > deadline:
                raise RuntimeError(f"a thread of process {self.pid} does not come to rest")
            time.sleep(0.001)
            earlier, seen = seen, self.look_at_threads()
        self.wake_ups += len(others(seen).items() - self.switches.items())
        self.switches = others(seen)
        return True

    def order(self, command, now_us):
        self.connection.send(struct.pack("2q", command, now_us * 1000))

    def has_work(self, now_us):
        return self.due_us <= now_us or are_readable([self.epoll_fd])

    def run(self, now_us):
        """Takes turns until it has no work."""
        turns = 0
        while self.has_work(now_us):
            self.wake_ups += self.sleeps
            self.order(RUN, now_us)
            self.read_report(now_us)
            turns += 1
            if turns == 100:  # it may be waiting for the clock, or for another process
                break
        return turns


class Cluster:
    """`nodes` has the leader first. A condition that is given to run_until() may read the clients' sockets."""

    def __init__(self, program, directory, options):
        self.now_us, self.loops, self.directory = START_US, [], directory
        self.all = Nodes(directory, **(OPTIONS | options))
        self.nodes = [self.all.node(f"n{i + 1}", program) for i in range(NODES)]
        # Not beside the data, whose written bytes may be counted.
        self.dumps = tempfile.TemporaryDirectory(prefix="callgrind-")
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)

    def __enter__(self):
        try:
            self.start()
        except BaseException as error:
            self.__exit__(None, error, None)
            raise
        return self

    def __exit__(self, _kind, error, _traceback):
        self.all.clean_up()
        self.dumps.cleanup()
        self.listener.close()
        for loop in self.loops:
            loop.close()
        if isinstance(error, Exception):
            error.add_note("\n".join(line for node in self.nodes if node.process for line in node.log().splitlines()[-8:]))

    def start(self):
        name = f"holdfast-lockstep-{self.all.mark}"
        self.listener.bind(f"\0{name}".ljust(108, "\0"))
        self.listener.listen()
        for seed, node in enumerate(self.nodes):
            node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in self.nodes)
            node.command = lambda node=node: [*callgrind.command(self.dumps.name), *Node.command(node)]
            node.launch(LD_PRELOAD=PRELOAD, LD_BIND_NOW="1", LOCKSTEP_SOCKET=name, LOCKSTEP_SEED=str(seed))
        self.gather_loops()
        self.run_until(self.find_leader, "a leader")
        leader = self.find_leader()
        self.nodes.sort(key=lambda node: node is not leader)
        self.gather_loops()

    def gather_loops(self):
        """Waits for a supervisor and two workers on each node, and puts them into their order."""
        deadline = time.monotonic() + PATIENCE
        while len(self.loops) < 3 * NODES:
            if time.monotonic() > deadline or any(node.process.poll() is not None for node in self.nodes):
                raise RuntimeError("the nodes do not start")
            if are_readable([self.listener], 20):
                self.loops.append(Loop(self.listener.accept()[0], self.now_us))
            # Only the supervisors run, as their workers wait for the configuration.
            for loop in self.loops:
                if any(loop.pid == node.process.pid for node in self.nodes):
                    loop.run(self.now_us)
        rank = {pid: i for i, node in enumerate(self.nodes) for pid in (node.process.pid, *children_of(node.process.pid))}
        self.loops.sort(key=lambda loop: (rank[loop.pid], loop.role != "http", loop.role != "cons"))

    def find_leader(self):
        return next((node for node in self.nodes if re.search("became leader", node.log())), None)

    def run(self):
        """Runs the loops in turn until none has work. Returns whether one had any."""
        had_work = False
        while (turns := [loop.run(self.now_us) for loop in self.loops]) and any(turns):
            had_work = True
            self.now_us += max(turns) == 100
        return had_work

    def move_clock(self, limit_us):
        self.now_us = min(limit_us, *(loop.due_us for loop in self.loops))

    def run_for(self, seconds):
        end_us = self.now_us + round(seconds * 1e6)
        self.run()
        while self.now_us < end_us:
            self.move_clock(end_us)
            self.run()

    def run_until(self, condition, what, sockets=()):
        """The clock moves only if nothing else can bring the condition about."""
        end_us = self.now_us + PATIENCE_US
        self.run()
        while not condition():
            if self.run() or any([loop.wait_for_threads() for loop in self.loops]):
                continue
            if sockets and are_readable([*sockets, *(loop.epoll_fd for loop in self.loops)], LATE_PACKET_MS):
                continue
            if self.now_us >= end_us:
                raise RuntimeError(f"waited in vain for {what}")
            self.move_clock(end_us)
        self.run()

    def order_all(self, command):
        for loop in self.loops:
            loop.order(command, self.now_us)
        for loop in self.loops:
            loop.read_report(self.now_us, after_turn=False)

    def instrument(self):
        """From now on callgrind can count, and the nodes are slow."""
        self.order_all(INSTRUMENT)
        if abs(calls := self.count(lambda: time.sleep(STANDSTILL_SECONDS))["system calls"]) >= len(self.loops):
            raise RuntimeError(f"{calls} system calls while the clock stood still: a thread follows real time, or valgrind miscounts")

    def sum_up(self):
        sums = collections.Counter()
        for loop in self.loops:
            loop.wait_for_threads()
            sums.update({"syncs": loop.syncs, "wake-ups": loop.wake_ups, "system calls": -loop.own_calls, "copied bytes": loop.copied})
        return sums

    def count(self, work):
        """Calls work(), and returns what all processes did meanwhile: some counts by name, and instructions by "binary:function"."""
        # The first dump only resets the counts. Callgrind's request for that keeps those of system calls.
        self.order_all(DUMP)
        pids = [loop.pid for loop in self.loops]
        before, faults = self.sum_up(), page_faults(pids)
        work()
        faults = page_faults(pids) - faults
        self.order_all(DUMP)
        counts = self.sum_up()
        counts.subtract(before)
        counts["page faults"] = faults
        for loop in self.loops:
            loop.dumps += 2
            calls, instructions = callgrind.read_dump(self.dumps.name, loop.pid, loop.dumps)
            counts["system calls"] += calls
            counts.update({place: n for place, n in instructions.items() if not place.startswith(("lockstep:", "libc:syscall"))})
        return counts
