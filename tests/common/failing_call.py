"""Does one piece of work again and again, while another of its calls on files fails each time (system/preload/failing_call.c).

FAILING_ERROR=ENOSPC names another error than EIO, and FAILING_AT=n the only call that is tried.
"""

import errno
import itertools
import os
import pathlib
import shutil
import struct

from nodes import ROOT

PRELOAD = os.path.join(ROOT, "build/tests/system/preload/failing_call.so")
PLAN = struct.Struct("qq256s512s1048576x")
COMPLAINTS_MOST = 12


class Fault:
    """`variables` go into the environment of the program."""

    def __init__(self, folder, number):
        self.number, self.path = number, pathlib.Path(f"{folder}.plan")
        self.path.write_bytes(PLAN.pack(number, getattr(errno, os.environ.get("FAILING_ERROR", "EIO")), os.fsencode(folder), b""))
        self.variables = {"LD_PRELOAD": PRELOAD, "FAILING_CALL": str(self.path)}

    def call(self):
        """The call that has failed, or an empty string."""
        return PLAN.unpack(self.path.read_bytes())[-1].rstrip(b"\0").decode()

    def arm(self, is_armed):
        with open(self.path, "r+b") as plan:
            plan.write(struct.pack("q", self.number if is_armed else -1))


def fail_each_call(folder, trial, calls_least):
    """Runs trial(fault) on a fresh copy of the folder, until the work ends before the call that should fail."""
    whole, complaints = f"{folder}.whole", []
    os.rename(folder, whole)
    only = os.environ.get("FAILING_AT")
    for number in [int(only)] if only else itertools.count():
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(whole, folder, symlinks=True, ignore=shutil.ignore_patterns("*.sock"))
        fault = Fault(folder, number)
        try:
            trial(fault)
        except AssertionError as error:
            complaints.append(f"FAILING_AT={number} ({fault.call()}): {str(error)[-1500:]}")
            print(complaints[-1])
        print(number, fault.call(), flush=True)
        if not fault.call() or len(complaints) == COMPLAINTS_MOST:
            break
    assert not complaints, "\n\n".join(complaints)
    assert only or number >= calls_least, "the preload sees too few calls"
