"""Flame graphs of the whole machine, by perf and Brendan Gregg's flamegraph.pl."""

import collections
import contextlib
import os
import signal
import subprocess
import tempfile

from nodes import BUILD

FLAMEGRAPH = "/usr/share/perl5/Devel/NYTProf/flamegraph.pl"  # Debian has it only in libdevel-nytprof-perl
# Neither Holdfast nor Debian's libraries have frame pointers.
RECORD = "perf record -q -e cpu-clock -F 499 -a --call-graph dwarf,16384 -o".split()
WIDTH_LEAST = "3"  # pixels


def fold(script, roles):
    """Counts the samples of `perf script` by their stack, which begins with the role of the process."""
    stacks = collections.Counter()
    for sample in script.strip().split("\n\n"):
        head, *frames = sample.strip("\n").split("\n")
        name, pid = head.rsplit(maxsplit=1)
        functions = [frame.split()[1].split("@")[0] for frame in reversed(frames)]
        if role := roles.get(int(pid)):
            stacks[";".join([role, *functions])] += 1
        else:
            stacks["idle" if pid == "0" else "wrk" if name.strip() == "wrk" else "others"] += 1
    return "".join(f"{stack} {count}\n" for stack, count in stacks.items())


@contextlib.contextmanager
def flame_graph(path, title, roles):
    """Draws what the machine does meanwhile. `roles` names the processes of interest by pid; only they get stacks."""
    with tempfile.TemporaryDirectory(prefix="bench-", dir=BUILD) as directory:
        data = os.path.join(directory, "samples")
        with subprocess.Popen([*RECORD, data]) as perf:
            try:
                yield
            finally:
                perf.send_signal(signal.SIGINT)
        script = subprocess.check_output(["perf", "script", "--no-inline", "-i", data, "-F", "comm,pid,ip,sym"], text=True)
    with open(path, "w", encoding="utf-8") as svg:
        command = ["perl", FLAMEGRAPH, "--title", title, "--minwidth", WIDTH_LEAST]
        subprocess.run(command, input=fold(script, roles), text=True, stdout=svg, check=True)
