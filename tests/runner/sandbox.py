"""Runs one job apart from the others, and leaves nothing of it behind.

The runner forks a keeper for each job. The keeper adopts the job's orphans, so it can count their CPU time and end them. The job gets a
session, a scratch directory and, for root, its own network and mounts. Other users' jobs claim ranges of ports (tests/common/nodes.py).
pytest is not executed but called, in a fork of the runner, which has imported it and the tests' libraries once.
"""

import atexit
import contextlib
import ctypes
import fcntl
import functools
import gc
import importlib
import os
import shutil
import signal
import socket
import struct
import sys
import tempfile
import time
import traceback

from job import PYTEST, ROOT, SHARED

CLEANUP_SECONDS = 30  # for a job that is told to stop
BACKGROUND_NICE = 5
MEMORY_DIR, MEMORY_BYTES_LEAST = "/dev/shm", 4 << 30
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP}
# None of these starts a thread or reads a job's variables when it is imported.
PRELOADED = "pytest pdb unittest requests yaml dnslib etcd3 h2.connection cryptography.x509 http.server concurrent.futures.thread".split()
VARIABLES = {"SHARED": SHARED, "CMOCKA_MESSAGE_OUTPUT": "tap", "UBSAN_OPTIONS": "print_stacktrace=1"}
VARIABLES |= {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": f"{ROOT}/build/pycache", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
CLONE_NEWNET, CLONE_NEWNS, ADDR_NO_RANDOMIZE = 0x40000000, 0x20000, 0x40000
MS_REC, MS_PRIVATE = 0x4000, 0x40000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
libc = ctypes.CDLL(None)


@functools.cache
def preload():
    for name in PRELOADED:
        with contextlib.suppress(ImportError):  # the test that needs it will say so
            importlib.import_module(name)
    gc.freeze()  # or a collection in a fork would copy all their pages


def fork(work):
    """Returns the pid of a child, which exits with the result of work()."""
    sys.stdout.flush()
    if pid := os.fork():
        return pid
    status = 127
    try:
        status = work()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(status)


# --- in the job's process ---


def enter_own_namespaces():
    """Its mounts then end with it, and wake no other job's nodes."""
    if libc.unshare(CLONE_NEWNET | CLONE_NEWNS) == 0:
        libc.mount(None, b"/", None, MS_REC | MS_PRIVATE, None)
        with socket.socket() as s:
            fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def give_way():
    """A kernel with autogroups weighs sessions, and any other weighs threads."""
    os.nice(BACKGROUND_NICE)
    with contextlib.suppress(OSError), open("/proc/self/autogroup", "w", encoding="ascii") as group:
        group.write(str(BACKGROUND_NICE))


def call_pytest(arguments):
    """As `python3 -m pytest` would. The runner's own modules must not stand in for those of a test."""
    for name, module in list(sys.modules.items()):
        if name != "__main__" and (getattr(module, "__file__", None) or "").startswith(ROOT + "/"):
            del sys.modules[name]
    given = os.environ.get("PYTHONPATH", "").split(":")
    sys.path[:] = [ROOT, *(path for path in sys.path if path in given or not path.startswith(ROOT + "/"))]
    sys.dont_write_bytecode, sys.pycache_prefix = False, os.environ["PYTHONPYCACHEPREFIX"]
    signal.signal(signal.SIGINT, signal.default_int_handler)
    status = importlib.import_module("pytest").main(arguments)
    atexit._run_exitfuncs()
    sys.stdout.flush()
    return status


def become(job, scratch, in_background):
    os.setsid()
    os.chdir(ROOT)
    os.closerange(3, max(map(int, os.listdir("/proc/self/fd"))) + 1)
    os.environ.update(VARIABLES | {"JOB_DIR": scratch, "PYTEST_DEBUG_TEMPROOT": scratch} | job.variables)
    for number in *STOP_SIGNALS, signal.SIGQUIT:
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    if "network" not in job.needs:
        enter_own_namespaces()
    if in_background:
        give_way()
    if job.kind == "tsan":
        libc.personality(ADDR_NO_RANDOMIZE)  # gcc 12's runtime cannot start where the kernel randomizes widely
    if job.command[: len(PYTEST)] == PYTEST:
        return call_pytest(job.command[len(PYTEST) :])
    for number in signal.SIGPIPE, signal.SIGXFSZ:  # Python ignores them
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execvp(job.command[0], job.command)
    except OSError as error:
        print(f"cannot run {job.command[0]}: {error.strerror}; `tests/run --build` builds what a job needs", flush=True)
    return 127


# --- in the keeper ---


def scratch_parent(job):
    """On a disk, one job's writes delay every other's fsync, and nodes rightly react to that with warnings and elections."""
    with contextlib.suppress(OSError):
        memory = os.statvfs(MEMORY_DIR)
        if "disk" not in job.needs and not memory.f_flag & os.ST_NOEXEC and memory.f_bavail * memory.f_frsize >= MEMORY_BYTES_LEAST:
            return MEMORY_DIR
    return "/tmp"


def wait_for(pid, seconds):
    """Reaps orphans meanwhile. Returns its exit status, or None if the time is up or the keeper is told to stop."""
    deadline = time.monotonic() + seconds
    while True:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            if ended[0] == pid:
                return os.waitstatus_to_exitcode(ended[1])
        came = signal.sigtimedwait({signal.SIGCHLD, signal.SIGTERM}, max(0, deadline - time.monotonic()))
        if came is None or came.si_signo == signal.SIGTERM:
            return None


def end_descendants():
    """Those of a killed child become the keeper's own children."""
    deadline = time.monotonic() + CLEANUP_SECONDS
    with contextlib.suppress(ChildProcessError):
        while time.monotonic() < deadline:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                with open(f"/proc/self/task/{os.getpid()}/children", encoding="ascii") as children:
                    for pid in children.read().split():
                        os.kill(int(pid), signal.SIGKILL)
                signal.sigtimedwait({signal.SIGCHLD}, 0.1)


def keep(job, seconds, in_background, output, report):
    os.setpgid(0, 0)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    for number, fd in enumerate((os.open(os.devnull, os.O_RDONLY), output, output)):
        os.dup2(fd, number)
    # The paths of sockets must be short, and some nodes run as other users.
    scratch = tempfile.mkdtemp(prefix="hj", dir=os.environ.get("NODES_DIR") or scratch_parent(job))
    os.chmod(scratch, 0o755)
    pid = fork(lambda: become(job, scratch, in_background))
    if (status := wait_for(pid, seconds)) is None:
        with contextlib.suppress(ProcessLookupError):
            # pytest's fixtures end what they have started, and make removes what is half written.
            os.kill(*((pid, signal.SIGINT) if job.junit else (-pid, signal.SIGTERM)))
        wait_for(pid, CLEANUP_SECONDS)
    end_descendants()
    shutil.rmtree(scratch, ignore_errors=True)
    if status is None:
        print(f"\n# it was stopped; its limit is {seconds:.0f} s", flush=True)
    else:
        os.write(report, b"%d" % status)
    return 0


# --- in the runner ---


def open_output(job):
    """What pytest says is kept beside its report."""
    if not job.junit:
        return tempfile.TemporaryFile("a+b")
    path = os.path.join(ROOT, job.junit)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    for stale in filter(os.path.exists, (path, path + ".log")):
        os.unlink(stale)
    return open(path + ".log", "a+b")


class Running:
    """A job that has been started. select() finds it readable once it has ended."""

    def __init__(self, job, seconds, in_background=False):
        if job.command[: len(PYTEST)] == PYTEST:
            preload()
        self.job, self.began, self.output = job, time.monotonic(), open_output(job)
        self.report, writing_end = os.pipe()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, *STOP_SIGNALS})
        self.keeper = fork(lambda: keep(job, seconds, in_background, self.output.fileno(), writing_end))
        os.close(writing_end)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def fileno(self):
        return self.report

    def lines(self):
        fd = self.output.fileno()
        return os.pread(fd, os.fstat(fd).st_size, 0).decode(errors="replace").splitlines()

    def stop(self):
        os.kill(self.keeper, signal.SIGTERM)

    def finish(self):
        """Waits for it. Returns (lines, exit status, CPU seconds). A job that was stopped counts as killed."""
        usage = os.wait4(self.keeper, 0)[2]
        with self.output, open(self.report, "rb", buffering=0) as report:
            return self.lines(), int(report.read(16) or -signal.SIGKILL), usage.ru_utime + usage.ru_stime
