"""Records the slow fsyncs of some clusters, and what each cluster wrote and freed around them. It takes root, perf and ext4."""

import bisect
import collections
import contextlib
import os
import re
import signal
import subprocess
import tempfile
import threading
import time

SLOW_SECONDS = 0.02
# A device may still be busy with what it was given this long before.
BEFORE_SECONDS = 0.25
SURVEY_SECONDS = 2
BLOCK_BYTES = 4096
LEAST_BLOCKS = 8  # a few entries of a log are no burst
# perf mounts tracefs, which should not outlast it.
PERF = f"""unshare --mount perf record -q -a -k CLOCK_MONOTONIC -m 1024 -e ext4:ext4_sync_file_enter -e ext4:ext4_sync_file_exit
    -e ext4:ext4_writepages_result --filter pages_written>={LEAST_BLOCKS} -e ext4:ext4_free_blocks --filter count>={LEAST_BLOCKS}""".split()
EVENT = re.compile(r" *(\d+) +([\d.]+): +ext4:ext4_(\w+): dev \S+ ino (\d+)(?:.* (?:pages_written|count) (\d+))?")
OTHERS = ("others", "a file")

Burst = collections.namedtuple("Burst", "at owner what bytes")
# Slow fsyncs that overlap are one stall. `synced` has their (owner, kind of file), and `bursts` the bytes by (owner, what).
Stall = collections.namedtuple("Stall", "began ended synced bursts")


def kind_of_file(path):
    """Such as state/values, from n1/state.1/values.7."""
    names = [re.sub(r"[.-]?[0-9a-f]*[0-9][0-9a-f]*", "", name) for name in path.split("/")[1:] if name != "member"]
    return "/".join(filter(None, names)) or "its messages"


class DiskTrace:
    """`directories` has one for each owner. After the `with`, `stalls` and `bursts` are there, with times from its beginning."""

    def __init__(self, directories):
        self.directories, self.files = directories, collections.defaultdict(list)
        self.ending = threading.Event()
        self.surveyor = threading.Thread(target=self.survey)

    def survey(self):
        """Notes which file has which inode, since those are used again."""
        while True:
            for owner, directory in self.directories.items():
                for parent, _, names in os.walk(directory):
                    for path in parent, *(os.path.join(parent, name) for name in names):
                        with contextlib.suppress(FileNotFoundError):
                            self.files[os.lstat(path).st_ino].append((time.monotonic(), owner, kind_of_file(os.path.relpath(path, directory))))
            if self.ending.wait(SURVEY_SECONDS):
                return

    def file_of(self, inode, at):
        seen, *file = min(self.files.get(inode) or [(0,)], key=lambda sighting: abs(sighting[0] - at))
        return tuple(file) if abs(seen - at) < 2 * SURVEY_SECONDS else OTHERS

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(dir="/dev/shm")  # not on the device that is watched
        self.path, self.began = os.path.join(self.folder.name, "events"), time.monotonic()
        self.perf = subprocess.Popen([*PERF, "-o", self.path])
        self.surveyor.start()
        return self

    def __exit__(self, error, *_):
        with self.folder:
            self.ending.set()
            self.surveyor.join()
            has_failed = self.perf.poll() is not None
            self.perf.send_signal(signal.SIGINT)
            self.perf.wait(timeout=120)
            if not error:
                assert not has_failed, "perf could not record; it takes root, and a kernel with tracepoints for ext4"
                self.read_events()

    def read_events(self):
        begun, slow, self.bursts = {}, [], []
        with subprocess.Popen(["perf", "script", "-i", self.path, "-F", "trace:tid,time,event,trace"], stdout=subprocess.PIPE, text=True) as perf:
            for match in filter(None, map(EVENT.match, perf.stdout)):
                thread, at, event, inode = match[1], float(match[2]), match[3], int(match[4])
                if event == "sync_file_enter":
                    begun[thread] = at
                elif event != "sync_file_exit":
                    owner, kind = self.file_of(inode, at)
                    what = f"{'freed' if event == 'free_blocks' else 'wrote'} {kind}"
                    self.bursts.append(Burst(at - self.began, owner, what, int(match[5]) * BLOCK_BYTES))
                elif at - (began := begun.pop(thread, at)) >= SLOW_SECONDS:
                    slow.append((began - self.began, at - self.began, self.file_of(inode, at)))
        self.stalls = [stall._replace(bursts=self.bursts_around(stall)) for stall in join_overlapping(slow)]

    def bursts_around(self, stall):
        first = bisect.bisect(self.bursts, (stall.began - BEFORE_SECONDS,))
        sums = collections.Counter()
        for burst in self.bursts[first : bisect.bisect(self.bursts, (stall.ended,))]:
            sums[burst.owner, burst.what] += burst.bytes
        return sums


def join_overlapping(slow):
    stalls = []
    for began, ended, file in sorted(slow):
        if stalls and began <= stalls[-1].ended:
            stalls[-1] = stalls[-1]._replace(ended=max(ended, stalls[-1].ended), synced=stalls[-1].synced | {file})
        else:
            stalls.append(Stall(began, ended, {file}, None))
    return stalls
