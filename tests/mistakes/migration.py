"""The procedures of docs/move/FROM-ETCD.md, on three members of Debian's etcd that each have a --wal-dir."""

import os
import pathlib
import re
import shutil
import subprocess

import requests

import migrations
from etcd_data import GUARD, launch_etcd
from etcd_members import call, peer_url
from etcd_users import b64
from launched import initial_cluster, launch
from machines import Machines, is_running, tell_findings
from nodes import PATIENCE, wait_until
from procedure import Broken, Procedure, Step, Told, carry_out, joined

SETTLED = "and knows the leader|became leader"


def folders_of(node, is_wrong=False):
    root = node.data + ".wrong" * is_wrong
    return pathlib.Path(root), pathlib.Path(root + ".wal")


class Members(Machines):
    def __init__(self, nodes, odd):
        super().__init__(nodes, odd)
        self.holdfast = set()  # the nodes that have that program installed
        self.astray = set()  # those that were started on the wrong directory
        self.snapshot = pathlib.Path(nodes.directory, "back.db")
        self.aside, self.revision = {}, None

    def prepare(self):
        self.all = {name: self.nodes.node(name) for name in "abc"}
        for node in self.all.values():
            self.start_etcd(node)
        self.let_clients_write()
        self.wait_for_a_write()

    def write(self, node, key):
        try:
            return requests.post(f"{node.url}/v3/kv/put", json={"key": b64(key)}, timeout=1).ok
        except requests.RequestException:
            return False

    def read(self, node):
        return migrations.keys(node).keys()

    def flags(self, node, is_wrong=False):
        data, wal = folders_of(node, is_wrong)
        return initial_cluster(self.all.values()), f"--data-dir={data}", f"--wal-dir={wal}"

    def kills(self, node):
        """etcd takes seconds to stop in order."""
        return node not in self.holdfast

    def bring_back(self):
        """The node that was down starts the program that it has."""
        if self.down:
            node, self.down = self.node(self.down), ""
            (self.start_holdfast if node in self.holdfast else self.start_etcd)(node)

    def judge(self):
        """A node that the operator has forgotten is no loss, as long as the others serve."""
        self.stop_clients()
        running = [node for node in self.all.values() if is_running(node) and node not in self.astray]
        program = max(([n for n in running if n in self.holdfast], [n for n in running if n not in self.holdfast]), key=len)
        if len(program) < 2:
            raise Broken("no majority runs")
        for node in program:
            self.compare(node, node.id)

    # --- programs ---

    def start(self, node, program, is_wrong):
        """As a change of the package does."""
        self.stop(node)
        (self.holdfast.add if program is launch else self.holdfast.discard)(node)
        (self.astray.add if is_wrong else self.astray.discard)(node)
        self.watched.add(program(node, *self.flags(node, is_wrong)))

    def start_etcd(self, node, is_wrong=False):
        self.start(node, launch_etcd, is_wrong)
        wait_until(lambda: not is_running(node) or "starting server" in node.log(), f"etcd on {node.id}")

    def start_holdfast(self, node, is_wrong=False):
        self.start(node, launch, is_wrong)
        wait_until(lambda: not is_running(node) or "consensus worker is ready" in node.log(), f"Holdfast on {node.id}")

    def has_majority(self, of_holdfast):
        return sum(is_running(n) and n not in self.astray and (n in self.holdfast) == of_holdfast for n in self.all.values()) >= 2

    def wait_for_holdfast(self):
        def has_settled():
            self.look_at_nodes()
            return not self.has_majority(True) or all(re.search(SETTLED, node.log()) for node in self.holdfast if is_running(node))

        wait_until(has_settled, "Holdfast's members")

    def wait_for_etcd(self, _=None):
        def has_settled():
            self.look_at_nodes()
            etcds = [node for node in self.all.values() if is_running(node) and node not in self.holdfast | self.astray]
            return len(etcds) < 2 or sum("ready to serve" in node.log() for node in etcds) >= 2

        wait_until(has_settled, "etcd's members")

    # --- the swap ---

    def check(self, node, is_wrong):
        self.wait_for_etcd()
        if problems := migrations.problems(node, *self.flags(node, is_wrong)):
            raise Told(problems)

    def replace(self, node, is_wrong):
        self.start_holdfast(node, is_wrong)
        self.wait_for_holdfast()

    def doctor(self):
        self.bring_back()
        self.wait_for_holdfast()
        if self.node("a") not in self.holdfast or not is_running(self.node("a")) or not self.has_majority(True):
            raise Told("doctor gets no answer")
        found = wait_until(lambda: [found] if "not compared" not in str(found := self.findings(self.node("a"))) else None, "the proof")[0]
        tell_findings([finding for finding in found if not migrations.advises_removal(finding) and not migrations.is_unconfirmed(finding)])
        self.let_clients_write()
        self.wait_for_a_write()

    def remove_old_files(self, node, is_wrong):
        """To the node, a move into an archive is the same."""
        data, wal = folders_of(node, is_wrong)
        shutil.rmtree(data / "member/snap", ignore_errors=True)
        for path in [*data.glob("member/wal/0*"), *wal.glob("0*")]:
            path.unlink()

    # --- if the swap fails ---

    def move_node_away(self, node, is_wrong):
        if (path := folders_of(node, is_wrong)[0] / "member/holdfast").exists():
            path.rename(f"{node.data}.holdfast{next(self.numbers)}")

    def remove_guard(self, node, is_wrong):
        (folders_of(node, is_wrong)[0] / GUARD).unlink(missing_ok=True)

    def remove_second_guard(self, node, is_wrong):
        (folders_of(node, is_wrong)[1] / os.path.basename(GUARD)).unlink(missing_ok=True)

    def let_etcd_serve(self):
        self.wait_for_etcd()
        if len(self.astray) > 1 and min(self.acknowledged) not in self.read(self.node("a")):
            raise Told("etcd does not have the keys")
        self.let_clients_write(lambda node: node not in self.holdfast | self.astray)
        if self.has_majority(False):
            self.wait_for_a_write()

    # --- the way back ---

    def revision_at(self, node):
        """None: the node is not healthy."""
        return call(node, "kv/range", key=b64("anything")).get("header", {}).get("revision") if is_running(node) else None

    def save(self, node, _):
        if not self.has_majority(True) or self.revision_at(node) is None:
            raise Told("the way back: the endpoint is unhealthy")
        migrations.save_snapshot(node, self.snapshot.name)
        if self.takes_writes(node):
            self.wait_for_a_write()
        self.revision = re.search(r"revision\D+(\d+)", self.ctl(node, f"backup --verify {self.snapshot}")[1])[1]
        if self.revision_at(node) != self.revision:
            raise Told("the way back: the revisions differ")

    def move_aside(self, node, is_wrong):
        for path in folders_of(node, is_wrong):
            if not path.exists():
                raise Told(f"the way back: cannot move {path}")
            self.aside.setdefault(path, path.rename(f"{path}.aside{next(self.numbers)}"))

    def restore(self, node, is_wrong):
        data, wal = folders_of(node, is_wrong)
        words = ["etcdctl", "snapshot", "restore", self.snapshot, "--name", node.id, "--data-dir", data, "--wal-dir", wal,
                 initial_cluster(self.all.values()), "--initial-advertise-peer-urls", peer_url(node), "--initial-cluster-token=back-1"]
        if (done := subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False)).returncode != 0:
            raise Told(f"the way back: {done.stderr.splitlines()[-1]}")

    def check_etcd(self):
        """Members of different clusters never become healthy, so their logs spare the wait."""
        self.bring_back()

        def is_decided():
            self.look_at_nodes()
            logs = [node.log() for node in self.all.values() if is_running(node) and node not in self.holdfast]
            return len(logs) < 3 or any("ID mismatch" in log for log in logs) or all("ready to serve" in log for log in logs)

        wait_until(is_decided, "etcd's members")
        for node in self.all.values():
            if node in self.holdfast or not is_running(node) or "ready to serve" not in node.log():
                raise Told(f"the way back: {node.id} is unhealthy")
            if int(wait_until(lambda node=node: self.revision_at(node), "a revision")) < int(self.revision):
                raise Told(f"the way back: {node.id} has an earlier revision")
        self.let_clients_write()
        self.wait_for_a_write()

    def remove_aside(self):
        for path in self.aside.values():
            shutil.rmtree(path)
        self.aside = {}

    # --- advice; each returns the steps to go on with ---

    def repeat_step(self):
        return SWAP[SWAP.index(self.step) :]

    def start_the_missing(self):
        self.bring_back()
        missing = [node for node in self.all.values() if not is_running(node) or node in self.astray]
        for node in missing:
            self.stop(node)
        for node in missing:
            self.start_etcd(node)
        return SWAP

    def replace_the_remaining(self):
        self.bring_back()
        for node in list(self.astray):
            self.stop(node)
        for node in self.all.values():
            if node not in self.holdfast or not is_running(node):
                self.start_holdfast(node)
        return SWAP[-2:]

    def join_as_told(self):
        for node in [node for node in self.astray if not is_running(node)]:
            self.watched.add(launch(node, *self.flags(node, True), migrations.JOIN))
        return self.repeat_step()

    def go_back_to_etcds_files(self):
        self.bring_back()
        return RECOVERY + SWAP

    def undo_way_back(self):
        self.down = ""
        for node in self.all.values():
            self.stop(node)
        for path, aside in self.aside.items():
            shutil.rmtree(path, ignore_errors=True)
            aside.rename(path)
        self.aside = {}
        for node in self.all.values():
            self.start_holdfast(node)
        self.wait_for_holdfast()
        return WAY_BACK

    advice = (
        ("has no etcd data that this user can read", repeat_step),
        ("FROM-ETCD.md|data from both etcd and Holdfast|both etcd and Holdfast data|illegal tag 0", go_back_to_etcds_files),
        ("does not answer at .* Start it|another cluster answers", start_the_missing),
        ("does not have the keys|etcdmain: .* already been bootstrapped", start_the_missing),
        ("to join it, start with --initial-cluster-state=existing", join_as_told),
        ("^doctor", replace_the_remaining),
    )


class Swapped(Members):
    """Steps 1 to 4 are done, and no client has written to Holdfast."""

    def prepare(self):
        super().prepare()
        self.let_clients_write(lambda node: node not in self.holdfast)
        carry_out(self, joined(SWAP[1:4]))
        self.stop_clients()


class Serving(Members):
    """The swap is finished, and Holdfast has taken writes."""

    advice = (("", Members.undo_way_back),)

    def prepare(self):
        super().prepare()
        carry_out(self, joined(SWAP[1:]))


class Returned(Members):
    """The way back is finished, and etcd has taken writes again."""

    def prepare(self):
        super().prepare()
        carry_out(self, joined(SWAP[1:] + WAY_BACK))


SWAP = (
    Step("check", Members.check, "abc", has_directory=True),
    Step("replace the first", Members.replace, "a", has_directory=True),
    Step("replace the second", Members.replace, "b", has_directory=True),
    Step("replace the last", Members.replace, "c", has_directory=True),
    Step("doctor", Members.doctor),
    Step("remove etcd's files", Members.remove_old_files, "abc"),
)
RECOVERY = (
    Step("stop", Members.stop, "abc"),
    Step("move member/holdfast", Members.move_node_away, "abc"),
    Step("remove the guard", Members.remove_guard, "abc"),
    Step("remove the guard in --wal-dir", Members.remove_second_guard, "abc"),
    Step("start etcd", Members.start_etcd, "abc", has_directory=True),
    Step("let clients write", Members.let_etcd_serve),
)
WAY_BACK = (
    Step("stop the clients", Members.stop_clients),
    Step("take a snapshot", Members.save, "a"),
    Step("stop", Members.stop, "abc"),
    Step("move the directories aside", Members.move_aside, "abc"),
    Step("restore", Members.restore, "abc", has_directory=True),
    Step("start etcd", Members.start_etcd, "abc", has_directory=True),
    Step("check etcd", Members.check_etcd),
    Step("remove the old directories", Members.remove_aside),
)
PROCEDURES = (
    Procedure("the swap", Members, SWAP),
    Procedure("its recovery", Swapped, RECOVERY, SWAP),
    Procedure("the way back", Serving, WAY_BACK),
    Procedure("a second swap", Returned, SWAP),
)
