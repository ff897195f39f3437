"""The backup, the restore and the standby of a cluster from holdfastctl init (docs/operate/BACKUP.md), with a bucket as the target.

The operator works in `prod`. The wrong directory is `earlier`, a copy of it from before the backup was set up.
In the end, the nodes and a restore of their backup must have every acknowledged write, and no machine may have the secret key."""

import contextlib
import pathlib
import re
import shutil
import subprocess

import requests

from ctl import Ctl
from machines import Machines, is_running, tell_findings
from mock_machine import DATA, MockMachine
from nodes import PATIENCE, bearer, free_port, wait_until
from offline import offline
from procedure import Broken, Procedure, Step, Told
from s3_mock import BUCKET, S3
from shipping import private_file

HOSTS = {name: f"127.0.0.{number}" for number, name in enumerate("abcp", 1)}
TARGET = f"s3://{BUCKET}/production"
KEYS = "--credentials s3 --identity prod/backup.key"
# Other findings, such as those about members that are just joining, pass by themselves.
LASTING = re.compile("backup_ended|no_backup|continuous_backup_(split|nested|differs|unencrypted)|wrong_cluster|unstarted")


class Site(Machines):
    founders = "abc"

    def __init__(self, nodes, odd):
        super().__init__(nodes, odd)
        self.place, self.port = pathlib.Path(nodes.directory), free_port()
        self.all = {name: MockMachine(nodes, name) for name in sorted({*"abc", *self.founders})}
        self.servers = contextlib.ExitStack()
        bucket = self.servers.enter_context(S3())
        bucket.page = 1000
        private_file(self.place / "s3", bucket.credentials())
        self.lost_cluster = self.token_of_copy = None

    def __exit__(self, *_):
        super().__exit__()
        self.servers.close()

    def found_cluster(self, has_backup):
        self.must(f"init prod {' '.join(HOSTS[name] for name in self.founders)} --http-port {self.port} --peer-port {free_port()}")
        shutil.copytree(self.place / "prod", self.place / "earlier")
        if has_backup:
            self.add_backup()
        for name in self.founders:
            self.install(self.node(name))
        self.must("wait-ready --cluster")
        self.let_clients_write(lambda node: node.id in self.founders)
        self.wait_for_a_write()

    def wait_shipped(self):
        """What the target does not have when a cluster is lost is lost by design."""
        self.stop_clients()
        self.must(f"-e {self.url_of(self.node(self.founders[0]))} backup --check {KEYS}")

    # --- clients ---

    def url_of(self, node):
        return f"https://{HOSTS[node.id]}:{self.port}"

    def ask(self, node, method, path, seconds=PATIENCE):
        """Its answer to the admin, which is false for an error."""
        admin = self.place / "earlier/admin"
        how = {"verify": admin / "ca.crt", "cert": (admin / "client.crt", admin / "client.key"), "timeout": seconds}
        with contextlib.suppress(requests.RequestException):
            return requests.request(method, self.url_of(node) + path, **how)
        return None

    def write(self, node, key):
        return bool(self.ask(node, "PUT", f"/v1/kv/{key}", 1))

    def read(self, node):
        def ask_for_keys():
            if node.id in self.all:
                return self.ask(node, "GET", "/v1/kv?limit=10000")
            return requests.get(f"{node.url}/v1/kv?limit=10000", headers=bearer(self.token_of_copy), timeout=PATIENCE)

        return {record["key"] for record in wait_until(ask_for_keys, f"a list at {node.id}").json()["keys"]}

    # --- what the test knows ---

    def status(self, node):
        answer = is_running(node) and self.ask(node, "GET", "/v1/status")
        return answer.json() if answer else {}

    def new_nodes(self):
        return [node for node in map(self.node, "abc") if is_running(node)]

    def heirs(self):
        """The nodes that serve the data, in place of the lost cluster if there is one."""
        members = [node for node in self.new_nodes() if self.status(node).get("cluster") not in (None, self.lost_cluster)]
        return [node for node in members if self.status(node).get("leader") and min(self.acknowledged) in self.read(node)]

    def settle(self):
        """Waits until the nodes that can still become voters, or find a leader, have done so."""
        def has_settled():
            self.look_at_nodes()
            reports = {node: self.status(node) for node in self.new_nodes() if not self.follows(node)}
            voters = {m["id"] for report in reports.values() for m in report.get("members", []) if m["role"] == "voter"}
            clusters = {report.get("cluster") for report in reports.values()} - {None, self.lost_cluster}
            hopeful = [node for node, report in reports.items() if report.get("cluster") in (None, *clusters)]
            return all(reports.values()) and (not clusters or all(HOSTS[n.id] in voters and reports[n].get("leader") for n in hopeful))

        wait_until(has_settled, "the new voters", 2 * PATIENCE)

    def follows(self, node):
        return False

    def judge(self):
        self.stop_clients()
        for node in self.new_nodes():
            self.compare(node, node.id)
        cluster = self.status(self.new_nodes()[0])["cluster"]
        if (check := self.ctl(None, f"backup --check {TARGET} {KEYS}"))[0] != 0:
            raise Broken(f"the backup is not current: {check}")
        copy = self.nodes.node("copy", credentials=self.place / "s3", identity=self.place / "prod/backup.key", http_workers=1)
        code, said = offline(copy, "--restore", f"{TARGET}/{cluster}-1")
        if code != 0:
            raise Broken(f"its backup cannot be restored: {said}")
        reset = [copy.program, "-c", "/dev/null", "--reset-access", copy.data]
        self.token_of_copy = subprocess.run(reset, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout.strip()
        self.compare(copy.start(), "its backup")
        if holders := [name for name, node in self.all.items() if node.has_secret_key()]:
            raise Broken(f"the secret key is left on {' '.join(holders)}")

    # --- the operator ---

    def ctl(self, node, line):
        """On the workstation, and with the endpoints that `prod` has now."""
        process = Ctl(self.nodes).start(line, {"HOLDFAST_CONFIG": str(self.place / "prod/admin/client.conf"), "HOLDFAST_ENDPOINTS": ""})
        out, err = process.communicate(timeout=4 * PATIENCE)
        return process.returncode, out.decode(), err.decode()

    def must(self, line):
        code, out, err = self.ctl(None, line)
        if code != 0:
            raise Told(f"{out}{err}")
        return out + err

    def stop(self, node, _=False):
        self.watched.discard(node)
        node.stop()

    def install(self, node, is_wrong=False, flags=""):
        code, said = node.run(f"holdfastctl install {'earlier' if is_wrong else 'prod'}/{HOSTS[node.id]} {flags}")
        self.watched = self.watched | {node} if is_running(node) else self.watched - {node}
        if code != 0 or "overrides [backup]" in said:
            raise Told(" ".join(said.splitlines()))

    def add_backup(self):
        self.must(f"init prod --backup {TARGET} --credentials s3")

    def wait_ready(self):
        """It waits long only where that can help."""
        self.settle()
        is_hopeful = len(self.heirs()) == 3
        self.must(f"wait-ready --cluster --timeout {PATIENCE if is_hopeful else 3}s")

    def check_backup(self):
        self.settle()
        code, out, err = self.ctl(None, f"backup --check {KEYS} --timeout {PATIENCE if self.heirs() else 3}s")
        if code != 0 or "warning" in err:
            raise Told("the check says: " + " ".join((out + err).splitlines()))

    def check(self):
        self.check_backup()
        if min(self.acknowledged) not in self.must("list").split():
            raise Told("the data is not there")

    def live_on(self):
        """Clients write, and cron runs doctor and the check."""
        self.settle()
        if not any(self.status(node).get("leader") for node in self.new_nodes()):
            raise Told("no client gets an answer")
        self.let_clients_write(lambda node: node.id in "abc")
        self.wait_for_a_write()
        self.check_backup()
        tell_findings([finding for finding in self.findings(None) if LASTING.match(finding["code"])])

    def rejoin(self, node):
        """Installs it beside the heirs. Any other data is set aside."""
        heirs = self.heirs()
        if node not in heirs and self.status(node).get("cluster") != self.status(heirs[0])["cluster"]:
            self.stop(node)
        self.install(node, flags="" if is_running(node) else "--set-aside")


class Unprotected(Site):
    def prepare(self):
        self.found_cluster(has_backup=False)
        if self.odd:
            (self.node(self.odd).root / "etc/holdfast/conf.d/old.conf").write_text(f"[backup]\ntarget = s3://{BUCKET}/old\n")

    def add_backup_to_earlier(self):
        self.must(f"init earlier --backup {TARGET} --credentials s3")

    def remove_own_target(self):
        (self.node(self.odd).root / "etc/holdfast/conf.d/old.conf").unlink()
        return self.begin_again()

    def begin_again(self):
        self.down = ""
        return BACKUP + LATER

    advice = ((r"overrides \[backup\]", remove_own_target), ("", begin_again))


class Destroyed(Site):
    """The machines a and b are new. The node c has survived, and still runs."""

    def prepare(self):
        self.found_cluster(has_backup=True)
        self.wait_shipped()
        self.lost_cluster = self.status(self.node("a"))["cluster"]
        for node in self.node("a"), self.node("b"):
            self.watched.discard(node)
            node.replace()

    def flags_for(self, node):
        return "--set-aside" * (node.id == "c")

    def restore(self, node, is_wrong, flags=""):
        flags = f"--restore --identity - <prod/backup.key {flags or self.flags_for(node)}"
        try:
            self.install(node, is_wrong, flags)
        except Told as message:
            if f"{self.lost_cluster}-1" not in str(message):
                raise
            self.install(node, is_wrong, f"{flags} --from {TARGET}/{self.lost_cluster}-1")

    def install_other(self, node, is_wrong):
        self.install(node, is_wrong, self.flags_for(node))

    def go_on(self):
        self.down = ""
        self.settle()
        if not self.heirs():
            for node in self.all.values():
                self.stop(node)
            return (RESTORE_AGAIN, REJOIN, *FINISH, *LATER)
        return (REJOIN, *FINISH, *LATER)

    def restore_again(self, node, _):
        self.restore(node, False, "--set-aside")

    def rejoin_all(self):
        self.settle()
        for node in self.all.values():
            self.rejoin(node)

    advice = (("", go_on),)


class Followed(Site):
    """The primary is p, and a becomes its standby."""

    founders = "p"
    is_promoted = False

    def prepare(self):
        self.found_cluster(has_backup=True)
        self.wait_shipped()
        self.lost_cluster = self.status(self.node("p"))["cluster"]
        self.let_clients_write(lambda node: node.id == "p")

    def folder(self, name):
        return self.place / "prod" / HOSTS[name]

    def follows(self, node):
        conf = node.root / "etc/holdfast/node/holdfast.conf"
        return not self.is_promoted and conf.exists() and "\nfollow = " in conf.read_text()

    def followed_revision(self, node):
        answer = self.ask(node, "GET", "/metrics")
        return float(re.search(r"(?m)^holdfast_standby_revision (\S+)", answer.text)[1]) if answer else 0

    def make_standby(self):
        self.must(f"cert node prod {HOSTS['a']} --standby")

    def make_member(self):
        self.must(f"cert node prod {HOSTS['a']}")

    def start_standby(self, node, is_wrong, flags=""):
        self.install(node, is_wrong, flags)
        wait_until(lambda: self.look_at_nodes() or not self.follows(node) or self.followed_revision(node) > 1, "the first revisions")

    def lose_primary(self):
        if is_running(primary := self.node("p")):
            self.wait_shipped()
            self.watched.discard(primary)
            primary.replace()

    def promote(self, node, is_wrong):
        code, said = node.run(f"holdfastd --promote {DATA}{'.wrong' * is_wrong}")
        if code != 0:
            raise Told(said)
        self.is_promoted = True

    def remove_follow(self):
        if (conf := self.folder("a") / "holdfast.conf").exists():
            conf.write_text(re.sub(r"(?m)^follow = .*\n", "", conf.read_text()))

    def remove_follow_on_the_machine(self):
        self.node("a").run("sed -i '/^follow = /d' /etc/holdfast/node/holdfast.conf")

    def remove_primary(self):
        self.must(f"cert remove prod {HOSTS['p']}")

    def add_node(self, node, _):
        """With the commands that `cert node` prints: first the new node, and then the others."""
        printed = self.must(f"cert node prod {HOSTS[node.id]}")
        names = {host: name for name, host in HOSTS.items()}
        for host in re.findall(r"prod/([\d.]+)/holdfast.conf &", printed):
            if names[host] not in ("p", self.down):
                self.install(self.node(names[host]))
                self.settle()

    def renew_standby(self):
        if self.folder("a").exists():
            self.must(f"cert remove prod {HOSTS['a']}")
        self.make_standby()
        for node in map(self.node, "abc"):
            self.stop(node)
        self.start_standby(self.node("a"), False, "--set-aside")

    def put_follow_back(self):
        with open(self.folder("a") / "holdfast.conf", "a", encoding="utf-8") as conf:
            conf.write(f"[backup]\nfollow = {TARGET}\n")
        self.must("init prod")
        return STANDBY[1:] + LATER

    def complete(self):
        self.remove_follow()
        if self.folder("p").exists():
            self.remove_primary()
        for name in "bc":
            if not self.folder(name).exists():
                self.must(f"cert node prod {HOSTS[name]}")
        self.must("init prod")
        self.install(self.node("a"))
        wait_until(self.heirs, "the promoted node")
        for name in "bc":
            self.rejoin(self.node(name))

    def go_on(self):
        self.down = ""
        if self.is_promoted:
            return (Step("complete the promotion", Followed.complete), *FINISH, *LATER)
        if is_running(self.node("a")) and self.follows(self.node("a")):
            return STANDBY[2:] + LATER
        return (Step("make the standby again", Followed.renew_standby), *STANDBY[2:], *LATER)

    advice = (("this directory belongs to a standby", put_follow_back), ("", go_on))


LATER = (Step("live on", Site.live_on),)
FINISH = (Step("wait until all are ready", Site.wait_ready), Step("check the backup", Site.check))
BACKUP = (
    Step("init --backup", Site.add_backup, slips=(("in the wrong directory", Unprotected.add_backup_to_earlier),)),
    Step("install", Site.install, "abc", has_directory=True),
    FINISH[1],
)
RESTORE = (
    Step("stop the survivor", Site.stop, "c"),
    Step("restore", Destroyed.restore, "a", has_directory=True, everywhere="abc", slips=(("without --restore", Site.install),)),
    Step("install the others", Destroyed.install_other, "bc", has_directory=True, slips=(("without --set-aside", Site.install),)),
    *FINISH,
)
RESTORE_AGAIN = Step("restore again", Destroyed.restore_again, "a")
REJOIN = Step("install all again", Destroyed.rejoin_all)
STANDBY = (
    Step("cert node --standby", Followed.make_standby, slips=(("without --standby", Followed.make_member),)),
    Step("install the standby", Followed.start_standby, "a", has_directory=True),
    Step("keep the primary off", Followed.lose_primary),
    Step("promote", Followed.promote, "a", has_directory=True, everywhere="abc"),
    Step("remove follow", Followed.remove_follow, slips=(("on the machine", Followed.remove_follow_on_the_machine),)),
    Step("cert remove", Followed.remove_primary),
    Step("install it again", Site.install, "a"),
    Step("add nodes", Followed.add_node, "bc"),
    FINISH[1],
)
PROCEDURES = (
    Procedure("init backup", Unprotected, BACKUP, LATER, mounts="ac", needs_root=True),
    Procedure("init restore", Destroyed, RESTORE, LATER, needs_root=True),
    Procedure("init standby", Followed, STANDBY, LATER, nodes="bc", needs_root=True),
)
