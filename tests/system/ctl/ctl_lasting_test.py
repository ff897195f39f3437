"""What may change under a command of holdfastctl that lasts: its connections, its credentials, and the cluster itself."""

import contextlib
import json
import os
import pathlib
import select
import shutil
import socket
import socketserver
import threading

import requests

from backup_file import read_backup
from ctl import Ctl, Relay, next_line, ready
from guarded import guarded
from nodes import PATIENCE, free_port, wait_until
from under_load import metric_of
from under_load import status as status_of
from unread import unread_requests


class Proxy(socketserver.ThreadingTCPServer):
    """Passes connections on to `node`. One stays silent for good from the first request on for which swallow(bytes) is true."""

    daemon_threads = True

    def __init__(self, node, swallow=lambda _: False):
        super().__init__(("127.0.0.1", 0), None)
        self.node, self.swallow, self.swallowed = node, swallow, 0
        self.http = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, near, _):
        with contextlib.suppress(OSError), socket.create_connection(self.node.http.split(":"), PATIENCE) as far:
            while (ready_one := select.select([near, far], [], [])[0][0]) and (data := ready_one.recv(65536)):
                if ready_one is near and self.swallow(data):
                    self.swallowed += 1
                    while near.recv(65536):
                        pass
                    return
                (far if ready_one is near else near).sendall(data)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def nth(words, number=1):
    seen = []
    return lambda data: words in data and not seen.append(data) and len(seen) == number


def wipe(node):
    node.kill_all()
    shutil.rmtree(node.data)
    return node.start()


def test_a_silent_connection_costs_only_a_part_of_the_time(nodes):
    ctl, node = ready(nodes)
    ctl("put a 1")
    with contextlib.ExitStack() as stack:
        def start(line, *swallowed):
            proxy = stack.enter_context(Proxy(node, nth(*swallowed)))
            return proxy, ctl.start(f"-e {proxy.http} -t 3s {line}")

        started = {
            "get": start("get a", b"GET"),
            "put": start("put b 1", b"PUT"),
            "status": start("status", b"GET"),
            "watch": start("watch a --since 1 -n 1", b"/watch"),
            "backup": start("backup file", b"/backup"),
            "bid": start("lock bid -- true", b"POST /v1/locks"),
            "renewal": start("run --ttl 3s -- sleep 3", b"/renew", 2),
        }
        for _, process in started.values():
            process.wait(PATIENCE)
        assert {name: (proxy.swallowed, p.returncode) for name, (proxy, p) in started.items()} == dict.fromkeys(started, (1, 0))


def test_an_abandoned_attempt_is_reset(nodes):
    """A node carries out a request that is followed by an orderly close, even if it resumes after the idempotency key has expired."""
    ctl, *cluster = ready(nodes, 3)
    cluster.sort(key=lambda node: status_of(node)["role"] == "leader")
    cluster[0].freeze()
    ctl(f"-e {','.join(node.http for node in cluster)} -t 9s put a 1")
    wait_until(lambda: not unread_requests(cluster[0].http), "the reset")


def test_a_silent_connection_does_not_use_up_a_lease_before_its_job(nodes):
    """The timeout is far longer than the time to live."""
    ctl, node = ready(nodes)
    holder = ctl.start("lock j -- sh -c 'echo; read _'")
    next_line(holder)
    with Proxy(node, nth(b"/renew")) as first, Proxy(node, nth(b"PUT")) as key, Proxy(node, nth(b"/renew", 2)) as waiting:
        started = [ctl.start(f"-e {proxy.http} {line} --ttl 3s -- true")
                   for proxy, line in ((first, "run"), (key, "run k v"), (waiting, "lock j"))]
        wait_until(lambda: waiting.swallowed)
        ctl.finish(holder, stdin=b"\n")
        assert [p.wait(PATIENCE) for p in started] == [0, 0, 0]
        assert first.swallowed == key.swallowed == 1


def test_a_slow_answer_still_counts(nodes):
    """The first attempt is answered only after the second has begun, and the second never."""
    ctl, node = ready(nodes)
    requests_seen, second = [], threading.Event()

    def hold_first(data):
        requests_seen.append(data)
        return not second.wait(PATIENCE) if len(requests_seen) == 1 else not second.set()

    with Proxy(node, hold_first) as proxy:
        ctl(f"put a 1 -e {proxy.http} -t 2s")
    assert ctl.json("get a")["version"] == 1


def test_a_rotated_token_is_read_again(nodes):
    """The file is laid out and swapped like a secret of Kubernetes. The old token is refused before the new one is there."""
    ctl, node = ready(nodes)
    admin = {"HOLDFAST_TOKEN": guarded([node])[0].admin}
    secret = pathlib.Path(nodes.directory, "secret")

    def publish(version, token):
        (secret / version).mkdir(parents=True)
        (secret / version / "token").write_text(token)
        (secret / "new").symlink_to(version)
        (secret / "new").rename(secret / "data")

    publish("1", ctl("access set app read,write: locks,read,write:", **admin).out)
    (secret / "token").symlink_to("data/token")
    with Proxy(node, lambda data: b"/renew" in data and renewals.append(data)) as proxy:
        renewals = []
        holder = ctl.start(f"--token-file secret/token -e {proxy.http} lock j --ttl 4s -- sh -c 'cd /; echo; read _; holdfastctl put a 1'")
        next_line(holder)
        waiter = ctl.start("--token-file secret/token lock j -- true")
        watch = ctl.start("--token-file secret/token watch a --since 1 -n 1")
        wait_until(lambda: requests.get(node.url + "/v1/locks/j", headers={"Authorization": "Bearer " + admin["HOLDFAST_TOKEN"]},
                                        timeout=PATIENCE).json()["waiters"] == 1)
        wait_until(lambda: metric_of(node, "watches") == 1, "the watch to open with the old token")
        new = ctl("access token app", **admin).out
        before = len(renewals)
        wait_until(lambda: len(renewals) > before)
        publish("2", new)
        shutil.rmtree(secret / "1")
        wait_until(lambda: new.strip().encode() in renewals[-1] or holder.poll() is not None)
        ctl.finish(holder, stdin=b"\n")
    ctl.finish(waiter)
    assert ctl.finish(watch).out.endswith("\tput\ta\t1\n")


def test_a_watch_ends_when_its_node_is_wiped(nodes):
    node = nodes.node().start()
    ctl = Ctl(nodes, node)
    watch = ctl.start("watch -p a/ --since 0 --resume mark")
    for n in range(5):
        ctl(f"put a/{n} old")
        next_line(watch)
    old = status_of(node)["cluster"]
    mark = pathlib.Path(nodes.directory, "mark")
    wait_until(lambda: mark.exists() and json.loads(mark.read_text())["since"] == str(status_of(node)["revision"]))
    wipe(node)
    for n in range(8):
        ctl(f"put a/{n} new")
    for ran in (ctl.finish(watch, 8), ctl("watch -p a/ --resume mark", 8), ctl(f"watch --since 1 --cluster-id {old}", 8)):
        assert ran.out == "" and "another cluster" in ran.err
    down = f"127.0.0.1:{free_port()}"
    for endpoints in (f"{down},{node.http}", f"{node.http},{down}"):
        said = ctl(f"watch -p a/ --resume mark -t 1s -e {endpoints}", 8).err
        assert "remove the --resume file" in said and "--cluster-id" not in said
    assert "--cluster-id" in ctl(f"watch -p a/ --resume mark -e {down}", 5).err
    mark.unlink()
    assert [ctl("watch -p a/ --since 1 -n 1 --resume mark").out.split()[2] for _ in range(2)] == ["a/0", "a/1"]
    assert "other keys" in ctl("watch -p b/ --resume mark", 2).err


def test_commands_of_several_requests_stay_in_their_cluster(nodes):
    ctl, node = ready(nodes)
    other = nodes.node("n2").start()
    lines = "".join(f'{{"key":"k/{n:04}","value":""}}\n' for n in range(1100)).encode()
    for each in (node, other):
        ctl(f"import -e {each.http}", stdin=lines)
    revision = status_of(other)["revision"]
    for line, status in {"list": 8, "export": 8, "import": 8, "lock j -- echo ran": 8, "export '' file --resume mark": 8}.items():
        last = 2 if "resume" in line else 1
        with Relay(node, lambda n, answer: setattr(relay, "node", other if n >= last else node) or answer) as relay:
            assert "another cluster" in ctl(f"-e {relay.http} {line}", status, lines).err
    assert "--resume" in ctl(f"export '' file --resume mark -e {other.http}", 8).err
    ctl(f"export '' file --resume mark -t 1s -e {other.http},127.0.0.1:{free_port()}", 8)
    with Relay(node, lambda n, answer: answer.replace(b" 200 ", b" 503 ", 1)) as ailing:
        ctl(f"export '' file --resume mark -t 1s -e {ailing.http},{other.http}", 5)
    assert status_of(other)["revision"] == revision
    assert ctl.json(f"export '' file --resume mark -e {other.http},{node.http}")["keys"] == 1100


def test_a_node_that_names_no_cluster_is_asked_for_it(nodes):
    """So it is if the node had none when the watch began."""
    status, asked = {"cluster": "1" * 16}, []

    class Nameless(socketserver.StreamRequestHandler):
        def handle(self):
            head = b"".join(iter(self.rfile.readline, b"\r\n"))
            asked.append(head.split()[1][:10])
            if len(asked) == 5:
                status["cluster"] = "2" * 16
            event = {"type": "put", "id": str(len(asked)), "key": "a", "value": status["cluster"][0]}
            body = json.dumps(status if b"status" in head else event).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\nHoldfast-Revision: 1\r\n\r\n%s\n" % body)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Nameless) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        ran = Ctl(nodes)(f"watch -n 3 -e 127.0.0.1:{server.server_address[1]}", 8)
        server.shutdown()
    assert ran.out == "1\tput\ta\t1\n3\tput\ta\t1\n" and "another cluster" in ran.err


def test_a_backup_is_current_or_says_how_stale_it_is(nodes):
    """The relay replays what a node has sent fifty revisions ago, as one that is cut off would."""
    ctl, node = ready(nodes)
    ctl("put a 1")
    with Relay(node, lambda _, answer: kept.append(answer) or answer) as relay:
        kept = []
        assert "is complete" in ctl(f"backup file -e {relay.http}").out
        stale = kept[-1].replace(b"Holdfast-Stale: false", b"Holdfast-Stale: true")
        for n in range(50):
            requests.put(node.url + "/v1/kv/a", "1", timeout=PATIENCE).raise_for_status()
        relay.alter = lambda _, answer: stale if b".backup" in answer else answer
        assert read_backup(ctl(f"backup - -e {relay.http},{node.http}").raw).revision == 52
        ran = ctl(f"backup file -e {relay.http} -t 500ms")
        assert "file is stale" in ran.out and "revision 2 of 52" in ran.err
        report = ctl.json(f"backup file -e {relay.http} --level stale")
        assert (report["stale"], report["behind"]) == (True, 50)
        ctl(f"backup none -e {relay.http} -t 500ms --level linearizable", 5)
    assert not os.path.exists(nodes.directory + "/none")
