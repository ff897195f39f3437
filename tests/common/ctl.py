"""holdfastctl for tests. With pytest -s, they print a transcript.

    ctl = Ctl(nodes, a, b, c)
    ctl("get color", status=3).err
"""

import collections
import contextlib
import json
import os
import pty
import re
import select
import shlex
import socket
import socketserver
import subprocess
import threading

from nodes import BUILD, PATIENCE, wait_until
from under_load import status as status_of

Ran = collections.namedtuple("Ran", "out err raw")


class Ctl:
    def __init__(self, nodes, *endpoints):
        self.directory = nodes.directory
        self.env = nodes.environment() | {
            "PATH": f"{nodes.directory}:{BUILD}:{os.environ['PATH']}",
            "HOME": nodes.directory,
            "HOLDFAST_CONFIG": os.devnull,
            "HOLDFAST_TIMEOUT": f"{PATIENCE:.0f}s",
            "HOLDFAST_ENDPOINTS": ",".join(e.http for e in endpoints),
        }

    def start(self, line, env=None, to=subprocess.PIPE):
        print(f"$ holdfastctl {line}")
        words, env = ["holdfastctl", *shlex.split(line)], self.env | (env or {})
        return subprocess.Popen(words, 0, None, subprocess.PIPE, to, to, env=env, cwd=self.directory, start_new_session=True)

    @staticmethod
    def finish(process, status=0, stdin=b""):
        raw, err = process.communicate(stdin, timeout=2 * PATIENCE)
        ran = Ran(raw.decode(errors="replace"), err.decode(), raw)
        shown = ran.out if len(raw) < 3000 and b"\0" not in raw else f"({len(raw)} bytes)\n"
        print(f"{shown}{ran.err}[{process.returncode}]")
        assert process.returncode == status, ran.err
        return ran

    def __call__(self, line, status=0, stdin=b"", **env):
        return self.finish(self.start(line, env), status, stdin)

    def json(self, line, **how):
        return json.loads(self("-o json " + line, **how).out)

    def answering(self, line, typed, status=0, wrapper="", **env):
        """Runs it as a shell runs a typed command, with a terminal as its standard input, on which `typed` waits."""
        print(f"$ holdfastctl {line}")
        master, slave = pty.openpty()
        with open(master, "wb", 0) as keyboard, open(slave, "rb") as terminal:
            keyboard.write(typed)
            words, pipe = shlex.split(f"{wrapper} holdfastctl {line}"), subprocess.PIPE
            process = subprocess.Popen(words, 0, None, terminal, pipe, pipe, env=self.env | env, cwd=self.directory, process_group=0)
            return self.finish(process, status, None)

    def on_terminal(self, line, status=0, wrapper="", **env):
        """Runs it as a shell runs a typed command, with a terminal as its output."""
        print(f"$ holdfastctl {line}")
        master, slave = pty.openpty()
        words, env, shown = shlex.split(f"{wrapper} holdfastctl {line}"), self.env | {"TERM": "xterm"} | env, b""
        process = subprocess.Popen(words, 0, None, subprocess.DEVNULL, slave, slave, env=env, cwd=self.directory, process_group=0)
        os.close(slave)
        with open(master, "rb", 0) as terminal, contextlib.suppress(OSError):
            while select.select([terminal], [], [], PATIENCE)[0]:
                shown += terminal.read(65536)
        print(shown)
        assert process.wait(PATIENCE) == status
        return shown.decode()


def wait_connected(cluster):
    wait_until(lambda: all((s := status_of(n)) and all(m["connected"] for m in s["members"] if m["id"] != n.id) for n in cluster))


def ready(nodes, count=1, **options):
    """(a Ctl, the nodes of its cluster...)"""
    cluster = nodes.cluster(count, **options)
    ctl = Ctl(nodes, *cluster)
    ctl("wait-ready --cluster")
    # A single node is ready before it has formed its cluster.
    wait_until(lambda: any((s := status_of(n)) and s["role"] == "leader" and s["applied"] > 1 for n in cluster), "a leader")
    wait_connected(cluster)
    return ctl, *cluster


def next_line(process):
    assert select.select([process.stdout], [], [], PATIENCE)[0]
    line = process.stdout.readline().decode()
    print(line, end="")
    return line.rstrip("\n")


class Relay(socketserver.TCPServer):
    """Passes each request on to a node. The client gets alter(the number of the request, the answer)."""

    def __init__(self, node, alter, path=None):
        self.address_family = socket.AF_UNIX if path else socket.AF_INET
        super().__init__(path or ("127.0.0.1", 0), None)
        self.node, self.alter, self.count = node, alter, 0
        self.http = f"unix:{path}" if path else f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, request, _):
        with request.makefile("rb") as asked, socket.create_connection(self.node.http.split(":"), PATIENCE) as far:
            head = b""
            while (line := asked.readline()).strip():
                head += line
            length = re.search(rb"Content-Length: (\d+)", head)
            far.sendall(head + b"Connection: close\r\n\r\n" + asked.read(int(length[1]) if length else 0))
            self.count += 1
            request.sendall(self.alter(self.count, far.makefile("rb").read()))

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
