"""A job: one run of a test program or of pytest, with what it needs and the tier that it belongs to."""

import dataclasses
import functools
import os
import shlex
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "common"))
import checkout  # noqa: E402 (it is found by the line above)

ROOT = checkout.ROOT
SHARED = os.path.abspath(os.path.join(ROOT, os.environ.get("SHARED", "../shared")))
CORES = len(os.sched_getaffinity(0))
TIERS = CHECK, CI, FULL = "check", "ci", "full"
PYTEST = ["/usr/bin/python3", "-m", "pytest"]

# What a test may declare that it needs, and the targets of make that this adds.
NEEDS = {
    "root": (),  # the job is skipped for other users
    "network": (),  # it downloads something, so it stays in the machine's namespaces
    "disk": (),  # its nodes keep their data on a real filesystem, and not in memory
    "make": (),  # it runs make in this tree, so it waits until the runner has built everything
    "documents": (),  # it reads them, so its pass ends when one changes
    "commit": (),  # it tests the last commit, so it is skipped if the tree differs from that
    "browser": ("packages-browser",),
    "clients": ("packages-clients", "js-tools"),  # the tools that pack and install the client libraries
    "systems": ("packages-systems",),  # real filesystems and gVisor
    "etcd": ("etcd-server",),  # only for `make check`; the other tiers always have it
}


@functools.cache
def is_committed():
    return checkout.git("status", "-z", "--porcelain") == []


@dataclasses.dataclass
class Job:
    kind: str
    name: str
    command: list
    tier: str = CI
    needs: tuple = ()
    targets: tuple = ()  # of make
    variables: dict = dataclasses.field(default_factory=dict)
    seconds: float = 1200  # after which it is stopped
    junit: str = None  # where pytest leaves its report; else TAP on stdout is read
    cores: float = 0  # the least share of the machine that its real nodes get; 0 if it only computes
    serial: bool = False  # the jobs of its kind share something, and run one after the other
    tell: bool = False  # what it says beside its results is shown when all is well, too
    folder: str = ""  # of the product, which its file mirrors; it ends with a slash

    def __post_init__(self):
        if self.tier not in TIERS:
            raise LookupError(f"{self.title} declares the tier {self.tier}; there are: {' '.join(TIERS)}")
        if unknown := sorted(set(self.needs) - set(NEEDS)):
            raise LookupError(f"{self.title} declares the need {unknown[0]}; there are: {' '.join(NEEDS)}")

    @property
    def title(self):
        return f"{self.kind}:{self.name}"

    @property
    def command_line(self):
        return shlex.join(["env", *(f"{name}={value}" for name, value in self.variables.items())] * bool(self.variables) + self.command)

    @property
    def all_targets(self):
        return [*self.targets, *(target for need in self.needs for target in NEEDS[need])]

    @property
    def lack(self):
        """Why it cannot run here, or "" if it can."""
        if "root" in self.needs and os.geteuid() != 0:
            return "it needs root"
        if "commit" in self.needs and not is_committed():
            return "it tests the last commit, so it needs a git checkout without uncommitted changes"
        return ""
