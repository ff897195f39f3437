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
BLOCK_BYTES, SECTOR_BYTES = 4096, 512
# perf mounts tracefs, which should not outlast it. A write to the device belongs to the file whose pages its thread is writing.
# The number of those pages would not do, because it counts a whole large folio for each dirty block.
PERF = """unshare --mount perf record -q -a -k CLOCK_MONOTONIC -m 4096 -e ext4:ext4_sync_file_enter -e ext4:ext4_sync_file_exit
    -e ext4:ext4_free_blocks -e ext4:ext4_writepages -e block:block_bio_queue --filter rwbs~"W*"&&nr_sector>0""".split()
EVENT = re.compile(r" *(\d+) +([\d.]+): +\w+:(\w+): (?:dev \S+ ino (\d+)(?:.* count (\d+))?|\S+ (\w+) \d+ \+ (\d+))")
OTHERS = ("other programs", "files")

Burst = collections.namedtuple("Burst", "at inode verb bytes")
# Slow fsyncs that overlap are one stall. `synced` has their (owner, kind of file), and `bursts` the bytes by (owner, what).
Stall = collections.namedtuple("Stall", "began ended synced bursts")


def kind_of_file(path):
    """Such as state/values, from n1/state.1/values.7."""
    names = [re.sub(r"[.-]?[0-9a-f]*[0-9][0-9a-f]*", "", name).strip(".") for name in path.split("/")[1:] if name != "member"]
    return "/".join(filter(None, names)) or "stderr"


class DiskTrace:
    """`directories` has one for each owner. After the `with`, `stalls` is there, with times from its beginning."""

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
                            kind = kind_of_file(os.path.relpath(path, directory))
                            self.files[os.lstat(path).st_ino].append((time.monotonic(), owner, kind))
            if self.ending.wait(SURVEY_SECONDS):
                return

    def file_of(self, inode, at):
        sightings = self.files.get(inode, [])
        near = max(0, bisect.bisect(sightings, (at,)) - 1)
        seen, *file = min(sightings[near : near + 2] or [(0,)], key=lambda sighting: abs(sighting[0] - at))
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

    def events(self):
        command = ["perf", "script", "-i", self.path, "-F", "trace:tid,time,event,trace"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as perf:
            yield from (match.groups() for match in map(EVENT.match, perf.stdout) if match)
        assert perf.returncode == 0, "perf cannot read its events"

    def read_events(self):
        syncing, writing, slow, self.bursts = {}, {}, [], []
        for thread, seconds, event, inode, blocks, flags, sectors in self.events():
            at = float(seconds)
            if event == "ext4_sync_file_enter":
                syncing[thread] = at
            elif event == "ext4_writepages":
                writing[thread] = int(inode)
            elif event == "ext4_free_blocks":
                self.bursts.append(Burst(at, int(inode), "freed", int(blocks) * BLOCK_BYTES))
            elif event == "block_bio_queue":
                is_metadata = "M" in flags
                self.bursts.append(Burst(at, None if is_metadata else writing.get(thread), "wrote", int(sectors) * SECTOR_BYTES))
            elif at - (began := syncing.pop(thread, at)) >= SLOW_SECONDS:
                slow.append((began, at, self.file_of(int(inode), at)))
        self.stalls = [
            Stall(stall.began - self.began, stall.ended - self.began, stall.synced, self.bursts_around(stall))
            for stall in join_overlapping(slow)
        ]

    def largest_bursts(self):
        """By (owner, what): the most bytes in a time of BEFORE_SECONDS."""
        sums, most = collections.Counter(), collections.Counter()
        for burst in self.bursts:
            owner, kind = self.file_of(burst.inode, burst.at)
            sums[owner, f"{burst.verb} {kind}", burst.at // BEFORE_SECONDS] += burst.bytes
        for (owner, what, _), size in sums.items():
            most[owner, what] = max(most[owner, what], size)
        return most

    def bursts_around(self, stall):
        first = bisect.bisect(self.bursts, stall.began - BEFORE_SECONDS, key=lambda burst: burst.at)
        sums = collections.Counter()
        for burst in self.bursts[first : bisect.bisect(self.bursts, stall.ended, key=lambda burst: burst.at)]:
            owner, kind = self.file_of(burst.inode, burst.at)
            sums[owner, f"{burst.verb} {kind}"] += burst.bytes
        return sums


def join_overlapping(slow):
    stalls = []
    for began, ended, file in sorted(slow):
        if stalls and began <= stalls[-1].ended:
            stalls[-1] = stalls[-1]._replace(ended=max(ended, stalls[-1].ended), synced=stalls[-1].synced | {file})
        else:
            stalls.append(Stall(began, ended, {file}, None))
    return stalls
