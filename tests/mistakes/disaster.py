"""A restore, a promotion and a move between sites (docs/operate/BACKUP.md), with a bucket as the target.
The nodes are set up manually; with_init.py has the steps for a cluster from holdfastctl init.

The new cluster's nodes are a, b and c. Its data is right only if a restore from the target gives it too."""

import contextlib
import json
import os
import re
import shutil
import signal

import requests

from machines import Machines, is_running, tell_findings
from nodes import PATIENCE, wait_until
from offline import offline
from procedure import Broken, Procedure, Step, Told
from s3_mock import BUCKET, S3
from shipping import Target, history_of, private_file, wait_followed, wait_shipped
from under_load import metric_of, status

HEARTBEAT = {"backup_heartbeat": "300ms", "supervisor_silence": "10m"}


class Sites(Machines):
    old_names = "abc"

    def __init__(self, nodes, odd):
        super().__init__(nodes, odd)
        self.servers = contextlib.ExitStack()
        bucket, other = self.servers.enter_context(S3()), self.servers.enter_context(S3())
        bucket.page = other.page = 1000
        self.target = Target(nodes, f"s3://{BUCKET}", bucket.credentials())
        self.stale = private_file(self.target.path.with_suffix(".stale"), other.credentials())
        self.old, self.history, self.aside = [], None, []
        self.has_data = set()  # the new cluster's first node, once it has been restored or promoted

    def __exit__(self, *_):
        super().__exit__()
        self.servers.close()

    def prepare(self):
        self.old = [self.nodes.node(name, **self.target.options, **HEARTBEAT) for name in self.old_names]
        self.all = {node.id: node for node in self.old}
        for node in self.old:
            node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in self.old)
            node.launch()
        self.let_clients_write()
        self.wait_for_a_write()
        self.stop_clients()
        wait_shipped(*self.old)
        self.history = history_of(self.old[0])

    def write(self, node, key):
        try:
            return requests.put(f"{node.url}/v1/kv/{key}", data="v", timeout=1).ok
        except requests.RequestException:
            return False

    def read(self, node):
        answer = wait_until(lambda: requests.get(f"{node.url}/v1/kv?limit=10000", timeout=PATIENCE), f"a list at {node.id}")
        return {record["key"] for record in answer.json()["keys"]}

    def new_nodes(self):
        return [node for node in map(self.node, "abc") if is_running(node)]

    def judge(self):
        self.stop_clients()
        for node in self.new_nodes():
            self.compare(node, node.id)
        wait_shipped(*self.new_nodes())
        cluster = status(self.node("a"))["cluster"]
        spans = json.loads(self.ctl(self.node("a"), f"-o json backup --list {self.target.url} {self.target.flags}")[1])["spans"]
        if not (ends := [(span["to"]["revision"], span["history"]) for span in spans if cluster in span["history"]]):
            raise Broken("the target has no backup of the new cluster")
        self.compare(self.target.restore(history=max(ends)[1])[0].start(), "its backup")

    def lose_old_cluster(self):
        """What the target does not have by then is lost by design."""
        self.stop_clients()
        if running := [node for node in self.old if is_running(node)]:
            wait_shipped(*running)
        for node in running:
            node.kill_all()
            wait_until(node.ports_are_free, "the ports")

    # --- the steps that all share ---

    def start(self, node, _=False):
        self.stop(node)
        if node.id == self.odd:
            node.options["credentials"] = self.stale
        self.watched.add(node.launch())
        wait_until(lambda: not is_running(node) or status(node), f"an answer of {node.id}")

    def join(self, node, _):
        node.options.pop("members", None)
        node.options["join"] = self.node("a").http
        node.options["backup-target"] = self.node("a").options.get("backup-target", self.target.url)
        self.start(node)

    def wait_ready(self):
        """It waits long only where that can help."""
        first, others = self.node("a"), [self.node("b"), self.node("c")]
        is_hopeful = first in self.has_data and is_running(first) and all(map(self.is_joining, others))
        if is_hopeful:
            wait_until(lambda: self.look_at_nodes() or self.voters() == set("abc"), "the new voters")
        code, _, err = self.ctl(first, f"wait-ready --cluster --timeout {PATIENCE if is_hopeful else 2}s")
        if code != 0 or self.voters() != set("abc"):
            raise Told(f"not all nodes are there: {err}")

    def is_joining(self, node):
        clusters = [(status(n) or {}).get("cluster") for n in (node, self.node("a"))]
        return is_running(node) and "join" in node.options and clusters[0] in (None, clusters[1])

    def voters(self):
        return {m["id"] for m in (status(self.node("a")) or {}).get("members", []) if m["role"] == "voter"}

    def check_backup(self, node, url=""):
        """It waits long only where the revision must arrive."""
        seconds = 3 if self.odd else PATIENCE
        code, out, err = self.ctl(node, f"backup --check {url or self.target.url} {self.target.flags} --timeout {seconds}s")
        if code not in (0, 2) or "warning" in err:  # 2: a release without that option
            raise Told(f"the check says: {out}{err}")

    def check(self):
        self.check_backup(self.node("a"))
        if min(self.acknowledged) not in self.read(self.node("a")):
            raise Told("the data is not there")

    def remove_old(self):
        for path in self.aside + [node.data for node in self.old if node.id not in "abc"]:
            shutil.rmtree(path, ignore_errors=True)

    def hand_uploads_to(self, stray, cluster):
        others = [node for node in cluster if node is not stray and "backup" in node.workers()]
        for node in others:
            node.signal(signal.SIGSTOP, "backup")
        self.wait_for_a_write()
        revision = status(stray)["revision"]
        wait_until(lambda: metric_of(stray, "backup_shipping") and metric_of(stray, "backup_point_revision") >= revision, "its uploads")
        for node in others:
            node.kill("backup")

    def live_on(self):
        """Clients write, sooner or later each node does the uploads, and cron runs doctor and the check."""
        if not self.voters() >= {"a"}:
            raise Told("not all nodes are there: no client gets an answer")
        self.let_clients_write(lambda node: node.id in "abc")
        self.wait_for_a_write()
        if self.odd in tuple("abc") and is_running(self.node(self.odd)):
            self.hand_uploads_to(self.node(self.odd), self.new_nodes())
        self.check_backup(self.node("a"))
        tell_findings([f for f in self.findings(self.node("a")) if re.match("continuous_backup_(split|nested|differs)", f["code"])])

    # --- advice; each returns the steps to go on with ---

    def mend_targets(self):
        """As doctor advises: the same target, without the name of a history, and the same endpoint on all nodes."""
        self.odd = ""
        wanted = {"credentials": self.target.keys["credentials"], "backup-target": self.target.url}
        for node in self.all.values():
            if node in self.has_data:
                node.options.pop("backup-follow", None)
            if "backup-follow" not in node.options:
                node.options |= wanted
                if is_running(node):
                    self.start(node)
        return FINISH + LATER

    def empty(self, node):
        self.stop(node)
        shutil.rmtree(node.data, ignore_errors=True)
        self.has_data.discard(node)


class Lost(Sites):
    def prepare(self):
        super().prepare()
        self.lose_old_cluster()

    def set_aside(self, node, is_wrong):
        self.stop(node)
        self.has_data.discard(node)
        if os.path.exists(path := node.data + ".wrong" * is_wrong):
            self.aside.append(f"{path}.before-restore-{next(self.numbers)}")
            os.rename(path, self.aside[-1])

    def restore(self, node, is_wrong):
        right = node.data
        node.data += ".wrong" * is_wrong
        code, said = offline(node, "--restore", self.target.url)
        if code != 0 and self.history in said:
            code, said = offline(node, "--restore", f"{self.target.url}/{self.history}")
        node.data = right
        if code != 0:
            raise Told(said)
        self.has_data |= set() if is_wrong else {node}

    def begin_again(self):
        self.down = ""
        self.node("a").options.pop("join", None)
        return RESTORE + LATER

    advice = (("^the check says|^doctor finds", Sites.mend_targets), ("", begin_again))


class Followed(Sites):
    """The standby names its history, as it must after any earlier restore."""

    old_names = "p"

    def prepare(self):
        super().prepare()
        self.all |= {name: self.nodes.node(name, **self.target.options, **HEARTBEAT) for name in "abc"}
        self.follow(self.node("a"))
        self.let_clients_write(lambda node: node in self.old)

    def follow(self, node):
        node.options.pop("backup-target", None)
        node.options.pop("join", None)
        node.options["backup-follow"] = f"{self.target.url}/{self.history}"
        node.options["credentials"] = self.target.keys["credentials"]
        self.stop(node)
        self.watched.add(node.start())
        wait_until(lambda: metric_of(node, "standby_revision") > 1, "the standby's first revisions")

    def lose_primary(self):
        if any(map(is_running, self.old)):
            self.stop_clients()
            if "backup-follow" in self.node("a").options and is_running(self.node("a")) and not self.has_data:
                wait_followed(self.node("a"), wait_shipped(*self.old))
        self.lose_old_cluster()

    def promote(self, node, is_wrong):
        right = node.data
        node.data += ".wrong" * is_wrong
        code, said = offline(node, "--promote")
        node.data = right
        if code != 0:
            raise Told(said)
        self.has_data.add(node)

    def configure(self, node, is_wrong):
        follow = node.options.pop("backup-follow", f"{self.target.url}/{self.history}")
        node.options["backup-target"] = follow if is_wrong else self.target.url

    def begin_again(self):
        self.down = ""
        for node in self.node("b"), self.node("c"):
            if self.node("a") not in self.has_data or not self.is_joining(node):
                self.empty(node)
        if self.node("a") in self.has_data:
            self.node("a").options.pop("join", None)
            return PROMOTION[2:] + LATER
        self.follow(self.node("a"))
        return self.first_steps() + PROMOTION[1:] + LATER

    def first_steps(self):
        return PROMOTION[:1]

    advice = (("^the check says|^doctor finds", Sites.mend_targets), ("", begin_again))


class Moving(Followed):
    old_names = "pqr"

    def prepare(self):
        super().prepare()
        if self.odd in tuple(self.old_names):
            self.start(self.node(self.odd))
            self.hand_uploads_to(self.node(self.odd), self.old)

    def check_primary(self):
        if node := next(filter(is_running, self.old), None):
            self.check_backup(node, self.node("a").options["backup-follow"])

    def doctor(self):
        if not (node := next(filter(is_running, self.old), None)):
            raise Told("doctor gets no answer")
        tell_findings([f for f in self.findings(node) if f["code"] == "continuous_backup_split"])

    def read_journal(self, node, _):
        if not is_running(node) and "may lack its last writes" in node.log():
            raise Told(f"{node.id} may lack its last writes")

    def first_steps(self):
        for node in self.old:
            if not is_running(node):
                self.start(node)
        self.wait_for_a_write()
        return MOVE[:4]

    def mend_primary(self):
        self.mend_targets()
        return self.begin_again()

    advice = (("^the check says|^doctor finds", mend_primary), ("", Followed.begin_again))


LATER = (Step("live on", Sites.live_on),)
FINISH = (
    Step("wait until all are ready", Sites.wait_ready),
    Step("check the backup", Sites.check),
    Step("remove the old directories", Sites.remove_old),
)
JOIN = (Step("start the first", Sites.start, "a"), Step("let the others join", Sites.join, "bc"))
RESTORE = (
    Step("set the directories aside", Lost.set_aside, "abc", has_directory=True),
    Step("restore", Lost.restore, "a", has_directory=True),
    *JOIN,
    *FINISH,
)
PROMOTION = (
    Step("keep the primary off", Followed.lose_primary),
    Step("promote", Followed.promote, "a", has_directory=True),
    Step("set the target", Followed.configure, "a", has_directory=True),
    *JOIN,
    *FINISH,
)
MOVE = (
    Step("check the standby's target", Moving.check_primary),
    Step("doctor", Moving.doctor),
    Step("stop the primary", Moving.stop, "pqr", wrong_nodes="p"),
    Step("read the journals", Moving.read_journal, "pqr", wrong_nodes="p"),
)
PROCEDURES = (
    Procedure("a restore", Lost, RESTORE, LATER, mounts="abc"),
    Procedure("a promotion", Followed, PROMOTION, LATER, nodes="bc", mounts="abc"),
    Procedure("a move", Moving, MOVE, PROMOTION[1:] + LATER, nodes="pbc", mounts="pb"),
)
