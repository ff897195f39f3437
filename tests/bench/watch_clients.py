"""Watches with other people's software: clients, a browser, and proxies. These parts fail if an event is missing."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

from machine import ROOT, Cluster  # first: the path of tests/common comes with it

import documents
from nodes import free_port, is_free, read_text, wait_until
from under_load import leader_of
from watch_crowd import metric, put_key
from watcher import Stream, Watcher

CLIENTS = os.path.join(ROOT, "tests", "bench", "clients")
SILENCE = 40  # seconds; longer than the timeouts of the documented proxies


def need_packages(*names):
    subprocess.run([os.path.join(ROOT, ".ci", "packages"), *names], check=True)


@contextlib.contextmanager
def running(cluster, command):
    """Yields a function that returns the program's output so far."""
    path = os.path.join(cluster.nodes.directory, os.path.basename(command[0]) + ".out")
    with open(path, "wb") as out, subprocess.Popen(command, stdout=out, stderr=out, start_new_session=True) as process:
        try:
            yield lambda: read_text(path)
        except Exception:
            print(f"{command[0]} said:\n{read_text(path)}")
            raise
        finally:
            os.killpg(process.pid, signal.SIGKILL)


# --- clients ---


def chromium_command(cluster, url):
    offline = ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    # The page is a file, and a node allows no other origin than its own.
    flags = "--headless --no-sandbox --disable-gpu --disable-web-security --enable-logging=stderr".split()
    return ["chromium", *flags, *offline, f"--user-data-dir={cluster.nodes.directory}/chromium", f"file://{CLIENTS}/watch.html#{url}"]


def wait_printed(outputs, text):
    wait_until(lambda: all(text in output() for output in outputs), f"all clients to print {text}", 90)


def show_clients():
    need_packages("curl", "chromium")
    subprocess.run([os.path.join(ROOT, "tools", "need_node")], check=True)
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        node = leader_of(cluster.all)
        others, url, written = [n for n in cluster.all if n is not node], f"{node.url}/v1/watch?prefix=app/", []

        def start(*command):
            return stack.enter_context(running(cluster, command))

        def write(value):
            written.append(f"put {put_key(leader_of(others + [node]), 'app/state', value)} app/state {value}")

        curl, browser = start("curl", "-sSiN", url), start(*chromium_command(cluster, url))
        resuming = {
            "Python": start(sys.executable, f"{CLIENTS}/watch.py", url),
            "Node": start("node", f"{CLIENTS}/watch.mjs", url),
            "EventSource in Chromium": lambda: "\n".join(re.findall(r'CONSOLE.*?\] "(.*)", source: file', browser())),
        }
        wait_printed([curl, *resuming.values()], "start")
        write("first")
        wait_printed([curl, *resuming.values()], "first")
        for loss in (1, 2):
            node.kill_all()
            write(f"while-down-{loss}")
            time.sleep(1.5)
            node.start()
            wait_printed(resuming.values(), written[-1])
            write(f"back-{loss}")
            wait_printed(resuming.values(), written[-1])
        print(f"\nThe node of all clients is killed (-9) twice.\n\n$ curl -sSiN '{url}'\n{curl()}")
        for name, output in resuming.items():
            assert re.findall(r"^put .*", output(), re.MULTILINE) == written
            print(f"--- {name}: all {len(written)} puts, once and in order\n{output().strip()}\n", flush=True)


# --- proxies ---


def documented_configuration(name, cluster, address):
    text = re.search(rf"```{name}\n(.*?)```", documents.read("docs/operate/PROXIES.md"), re.DOTALL)[1]
    assert max(map(int, re.findall(r"timeout.* (\d+)s", text))) < SILENCE
    for number, actual in enumerate([address] + [n.http for n in cluster.all]):
        text = text.replace(f"127.0.0.1:800{number}", actual)
    return text


def proxy_command(name, cluster, address):
    path, text = pathlib.Path(cluster.nodes.directory, name + ".conf"), documented_configuration(name, cluster, address)
    if name == "haproxy":
        path.write_text(text)
        return ["/usr/sbin/haproxy", "-db", "-f", path]
    folders = "".join(f"{kind}_temp_path {path}.{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    path.write_text(f"daemon off; pid {path}.pid; events {{}} http {{ access_log off; {folders} {text} }}")
    return ["/usr/sbin/nginx", "-e", "stderr", "-c", path]


def try_silence(cluster, address):
    with Stream(address, key="quiet") as sse, Stream(address, "lines", key="quiet") as lines:
        time.sleep(SILENCE)
        began = time.monotonic()
        revision = put_key(cluster.all[0], "quiet", "1")
        assert [s.changes(1)[0]["modify"] for s in (sse, lines)] == [revision] * 2
        print(f"  after {SILENCE} s without a change, both forms have the next one in {(time.monotonic() - began) * 1000:.0f} ms")
    wait_until(lambda: not any(metric(n, "watches") for n in cluster.all), "the end of the closed watches")


def try_lost_node(cluster, address):
    with Watcher([address], key="moved") as w:
        wait_until(lambda: [n for n in cluster.all if metric(n, "watches")], "the node of the watch")[0].kill_all()
        written = [put_key(leader_of(cluster.all), "moved", "1") for _ in range(10)]
        assert [e["modify"] for e in w.changes(10)] == written
        print(f"  after kill -9 of its node, a watcher has all 10 changes, over {w.connections} connections", flush=True)


def show_proxies():
    need_packages("nginx", "haproxy")
    for name in ("nginx", "haproxy"):
        port = free_port()
        address = f"127.0.0.1:{port}"
        with Cluster() as cluster, running(cluster, proxy_command(name, cluster, address)):
            wait_until(lambda p=port: not is_free(p), name)
            print(f"\n{name}, as in docs/operate/PROXIES.md:")
            try_silence(cluster, address)
            try_lost_node(cluster, address)
