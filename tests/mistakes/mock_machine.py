"""A machine for holdfastctl install: /etc, /run and /var/lib are folders of the test, and a script stands in for systemctl."""

import contextlib
import functools
import os
import pathlib
import shutil
import subprocess

from nodes import BUILD, PATIENCE, Node, is_alive, kill_those, wait_until

DATA = "/var/lib/holdfast"
SYSTEMCTL = f"""#!/bin/sh
pid=$(cat /run/pid)
runs() {{ [ -e "/proc/$pid/exe" ]; }}
case "$*" in
*is-active*) runs;;
start*) runs && exit
    STATE_DIRECTORY={DATA} setsid holdfastd -c /etc/holdfast >/run/log 2>&1 &
    pid=$!; echo $pid >/run/pid
    until grep -qsE '(consensus|standby) worker is (ready|at work)' /run/log; do runs || exit 1; sleep 0.05; done;;
stop*) runs && kill $pid; while runs; do sleep 0.05; done; : >/run/pid; : >/run/log;;
reload*) holdfastd --reload $pid;;
esac
"""
JOURNALCTL = '#!/bin/sh\n[ "$1" = --sync ] || tail -n 8 /run/log\n'
SMALL = "[log]\nsegment = 8MiB\n[http]\nworkers = 1\n[supervisor]\nsilence = 10m\n[backup]\ninterval = 100ms\nheartbeat = 300ms\n"


@functools.cache
def may_mount():
    return subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode == 0


class Service:
    """The part of a Popen that tests use, for a supervisor that systemctl has started."""

    def __init__(self, path):
        self.path = path

    @property
    def pid(self):
        with contextlib.suppress(FileNotFoundError):  # the machine is being replaced
            return int(self.path.read_text() or 0)
        return 0

    def poll(self):
        return None if is_alive(self.pid) else 0

    def wait(self):
        wait_until(lambda: self.poll() is not None, "the end of the service")


class MockMachine(Node):
    """Its commands run in the directory of its Nodes, with the programs in the folder `programs`."""

    def __init__(self, nodes, name, programs=BUILD):
        super().__init__(nodes, name, {}, None)
        self.root, self.programs = pathlib.Path(nodes.directory, f"machine-{name}"), programs
        self.data, self.log_path = f"{self.root}{DATA}", str(self.root / "run/log")
        self.process = Service(self.root / "run/pid")
        self.equip()
        nodes.all.append(self)

    def equip(self):
        for folder in "bin", "etc/holdfast/conf.d", "etc/systemd/system", "run/systemd/system", self.data:
            (self.root / folder).mkdir(parents=True)
        files = {"etc/passwd": "holdfast:x:0:0::/:/bin/false\n", "etc/holdfast/holdfast.conf": SMALL, "run/pid": "", "run/log": ""}
        for name, text in (files | {"bin/systemctl": SYSTEMCTL, "bin/journalctl": JOURNALCTL}).items():
            (self.root / name).write_text(text)
        for script in (self.root / "bin").iterdir():
            script.chmod(0o755)

    def run(self, line):
        """(its status, all that it has printed)"""
        mounts = "".join(f"mount -n --bind {self.root}{path} {path}; " for path in ("/etc", "/run", "/var/lib"))
        env = self.nodes.environment() | {"PATH": f"{self.root}/bin:{self.programs}:{os.environ['PATH']}"}
        how = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 6 * PATIENCE}
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", mounts + line], cwd=self.nodes.directory, env=env, check=False, **how)
        return done.returncode, done.stdout

    def stop(self):
        return self.run("systemctl stop holdfast")[0]

    def replace(self):
        """By a new machine of the same name."""
        if self.process.poll() is None:
            pids = self.pids()
            kill_those(pids)
            wait_until(lambda: not any(map(is_alive, pids)), "the death of all")
        shutil.rmtree(self.root)
        self.equip()

    def has_secret_key(self):
        for path in (self.root / "etc").rglob("*"):
            with contextlib.suppress(OSError):
                if b"AGE-SECRET-KEY" in path.read_bytes():
                    return True
        return False
