"""A process that uses one of the client libraries, as the scenarios see it. PROTOCOL.md has its operations.

    driver("put", key="a", value="1")           # waits for the result
    watch = driver.start("watch", prefix="a")   # watch.events grows
"""

import contextlib
import glob
import importlib
import itertools
import json
import os
import subprocess
import tempfile
import threading
import time

from nodes import PATIENCE, wait_until

HERE = os.path.dirname(os.path.abspath(__file__))


def commands():
    """{name: command} of all drivers. A library adds its own by a file NAME_launch.py in this folder."""
    modules = [os.path.basename(path).removesuffix(".py") for path in sorted(glob.glob(f"{HERE}/*_launch.py"))]
    return {name: command for module in modules for name, command in importlib.import_module(module).commands().items()}


def to_hex(data):
    return (data.encode() if isinstance(data, str) else data).hex()


def contents(entries):
    return {bytes.fromhex(entry["key"]): bytes.fromhex(entry["value"]) for entry in entries}


class Call:
    def __init__(self, number, op):
        self.number, self.op = number, op
        self.reply, self.replied = None, threading.Event()
        self.events = []
        self.replied_at = self.lost_at = None  # when the test heard of it

    def hear(self, message):
        if "event" not in message:
            self.reply, self.replied_at = message, time.monotonic()
            self.replied.set()
        elif message["event"] == "lost":
            self.lost_at = time.monotonic()
        else:
            self.events.append(message["event"])

    def wait(self):
        assert self.replied.wait(2 * PATIENCE), f"{self.op} does not end"
        return self.reply

    def result(self):
        assert "ok" in self.wait(), f"{self.op}: {self.reply}"
        return self.reply["ok"]

    def failure(self):
        """(class, code, applied)"""
        assert "error" in self.wait(), f"{self.op}: {self.reply}"
        return tuple(self.reply["error"].get(name) for name in ("class", "code", "applied"))

    def wait_lost(self):
        return wait_until(lambda: self.lost_at, f"the loss of the {self.op}")


class Driver:
    def __init__(self, command, env, directory, group):
        self.group, self.calls, self.numbers, self.writing = group, {}, itertools.count(1), threading.Lock()
        self.errors = tempfile.TemporaryFile(dir=directory)
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=self.errors, env=env, cwd=directory, group=group)
        self.listener = threading.Thread(target=self.listen, daemon=True)
        self.listener.start()

    def listen(self):
        for message in map(json.loads, self.process.stdout):
            self.calls[message["id"]].hear(message)
        for call in list(self.calls.values()):
            if call.reply is None:
                call.hear({"ended": self.complaints()})

    def complaints(self):
        return os.pread(self.errors.fileno(), 1 << 16, 0).decode(errors="replace")

    def start(self, op, **fields):
        """A Call among the fields stands for the lease, lock, mirror or watch that it opened."""
        call = Call(next(self.numbers), op)
        self.calls[call.number] = call
        fields |= {name: to_hex(fields[name]) for name in ("key", "prefix", "name", "value") if name in fields}
        with self.writing:
            self.process.stdin.write(json.dumps({"id": call.number, "op": op, **fields}, default=lambda c: c.number).encode() + b"\n")
            self.process.stdin.flush()
        return call

    def __call__(self, op, **fields):
        return self.start(op, **fields).result()

    def open(self, op, **fields):
        call = self.start(op, **fields)
        call.result()
        return call

    def failure(self, op, **fields):
        return self.start(op, **fields).failure()

    def connections(self):
        """Its TCP sockets, by the kernel's account."""
        folder, held = f"/proc/{self.process.pid}", set()
        for descriptor in glob.glob(f"{folder}/fd/*"):
            with contextlib.suppress(FileNotFoundError):
                held.add(os.readlink(descriptor))
        with open(f"{folder}/net/tcp") as table:
            return [line for line in table if f"socket:[{line.split()[9]}]" in held]

    def finish(self):
        """Closes the client. Nothing of it may be left, and the process must end by itself."""
        assert self("close") == {"left": []}
        assert self.connections() == [], f"sockets are left: {self.connections()}"
        self.process.stdin.close()
        assert (self.process.wait(PATIENCE), self.complaints()) == (0, ""), self.complaints()
