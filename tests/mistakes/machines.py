"""What all situations share: some machines, clients that write, and the test's own record of what was acknowledged."""

import itertools
import json
import random
import re
import threading

from ctl import Ctl
from nodes import PATIENCE, wait_until
from procedure import Broken, Told

# A busy machine brings these about, whatever the operator does.
NOISE = ("disk_slow", "disk_sluggish", "disk_low", "cpu", "write_slow", "lag", "clock", "unchecked", "no_leader", "node_warning")


def is_running(node):
    return node.process is not None and node.process.poll() is None


class Machines:
    """A subclass has `advice`, a list of (pattern, what returns the next steps), and write(), read() and prepare()."""

    advice = ()

    def __init__(self, nodes, odd):
        self.nodes, self.odd, self.down, self.step = nodes, odd, "", None
        self.all = {}
        self.watched = set()  # the nodes that the operator has started, and expects to run
        self.acknowledged, self.numbers = set(), itertools.count()
        self.takes_writes = lambda node: False
        self.writing, self.over = threading.Lock(), threading.Event()
        self.clients = threading.Thread(target=self.keep_writing)

    def __enter__(self):
        self.clients.start()
        try:
            self.prepare()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.over.set()
        self.clients.join()

    def prepare(self):
        raise NotImplementedError

    def write(self, node, key):
        """True if it was acknowledged."""
        raise NotImplementedError

    def read(self, node):
        """All keys."""
        raise NotImplementedError

    def node(self, name):
        return self.all[name]

    # --- clients ---

    def keep_writing(self):
        while not self.over.wait(0.1):
            with self.writing:
                open_nodes = [node for node in list(self.all.values()) if is_running(node) and self.takes_writes(node)]
                if open_nodes and self.write(random.choice(open_nodes), key := f"k{next(self.numbers)}"):
                    self.acknowledged.add(key)

    def let_clients_write(self, to=lambda node: True):
        with self.writing:
            self.takes_writes = to

    def stop_clients(self):
        self.let_clients_write(lambda node: False)

    def wait_for_a_write(self):
        """One that has begun after this call."""
        count = len(self.acknowledged)
        wait_until(lambda: len(self.acknowledged) > count + 1, "an acknowledged write")

    def compare(self, node, where):
        if lost := self.acknowledged - self.read(node):
            raise Broken(f"{where} lacks {len(lost)} of {len(self.acknowledged)} acknowledged writes")

    # --- the operator ---

    def stop(self, node, _=False):
        self.watched.discard(node)
        if is_running(node):
            (node.kill_all if self.kills(node) else node.stop)()
            wait_until(node.ports_are_free, "the ports")

    def kills(self, _):
        return False

    def lose(self, name):
        self.stop(self.node(name))
        self.down = name

    def look_at_nodes(self):
        for node in [node for node in self.watched if not is_running(node)]:
            self.watched.discard(node)
            raise Told(f"{node.id} has ended: " + " ".join(re.findall(r'.*(?:"error"|error:| C \| ).*', node.log())))

    def ctl(self, node, line):
        """(its status, its output, its errors)"""
        process = Ctl(self.nodes, node).start(line)
        out, err = process.communicate(timeout=3 * PATIENCE)
        return process.returncode, out.decode(), err.decode()

    def findings(self, node):
        _, out, err = self.ctl(node, "-o json doctor --read-only")
        if not out.startswith("{") or "findings" not in (report := json.loads(out)):
            raise Told(f"doctor gets no answer: {out}{err}")
        return [finding for finding in report["findings"] if finding["code"] not in NOISE]


def tell_findings(findings):
    if findings:
        raise Told("doctor finds " + " ".join(f"{f['code']} on {f.get('node')}: {f['text']}; {f['remedy']}." for f in findings))
