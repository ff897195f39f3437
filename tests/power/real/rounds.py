"""The rounds: each brings the node into a situation, cuts the power once or more, starts the node, and checks it."""

import collections
import contextlib
import glob
import os
import random
import threading
import time

from filesystem import PATIENCE, write_out
from ledger import Ledger
from lone_node import NET_ERRORS, WINDOW_BYTES, Down, Loss

# Name: (weight, when the power fails). Rounds.until_NAME() leads there.
KINDS = {
    "load": (30, "under load"),
    "idle": (8, "after an idle pause"),
    "purge": (14, "in a purge"),
    "recovery": (14, "again during the recovery"),
    "kill": (16, "after a worker was killed just before a sync"),
    "stop": (4, "during an orderly stop"),
    "first": (8, "in the very first start"),
    "errors": (8, "after the disk has failed writes"),
    "switch": (5, "when Berkeley DB begins a new log file"),
    "full": (2, "on a full disk"),
}


class Rounds:
    def __init__(self, filesystem, node, dice):
        self.filesystem, self.node, self.dice = filesystem, node, dice
        self.stats = collections.Counter()
        self.ledger = Ledger(dice, self.stats)
        self.threads, self.stop = [], threading.Event()
        self.filler = filesystem.root + "/filler"

    # --- work ---

    def spawn(self, function, *arguments):
        self.threads.append(threading.Thread(target=function, args=arguments, daemon=True))
        self.threads[-1].start()

    def load(self, clients=None):
        self.stop = threading.Event()
        for client in self.dice.sample(self.ledger.clients, clients or self.dice.choice([1, 3, 3])):
            self.spawn(client.run, self.node.api(), self.stop)
        if self.dice.random() < 0.4:
            self.spawn(self.be_neighbour, self.stop, random.Random(self.dice.random()))

    def rest(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        self.threads = []

    def compact(self, purges):
        self.spawn(self.ledger.compact, self.node.api(), purges)

    def write_back(self, dice):
        """What the kernel and other programs may do at any time: write some dirty pages, or commit the journal."""
        with contextlib.suppress(OSError):
            if dice.random() < 0.4:
                with open(self.filesystem.root + "/neighbour", "w", encoding="ascii") as f:
                    print(dice.random(), file=f, flush=True)
                    os.fsync(f.fileno())
                return
            for path in glob.glob(self.node.node.data + "/**", recursive=True):
                if os.path.isfile(path) and dice.random() < 0.4:
                    write_out(path, dice.choice([0, dice.randint(0, os.path.getsize(path))]), dice.choice([0, 0, 65536]))

    def be_neighbour(self, stop, dice):
        while not stop.wait(dice.uniform(0.01, 0.2)):
            self.write_back(dice)

    def wait_for(self, condition, seconds):
        """Or for the cut. It is no error if neither comes."""
        end = time.monotonic() + seconds
        while not condition() and not self.filesystem.is_cut.wait(0.01) and time.monotonic() < end:
            pass

    def write_some(self, most):
        goal = self.stats["acknowledged writes"] + self.dice.randint(1, most)
        self.wait_for(lambda: self.stats["acknowledged writes"] >= goal, 15)

    def warm_up(self):
        if self.ledger.revision() - self.ledger.compacted > 500:
            self.compact(False)
        self.load()
        self.write_some(150)
        metrics = self.node.api().metrics()
        self.stats["checkpoints seen"] += int(metrics["checkpoint_seconds_count"])
        self.stats["rounds with the collector"] += metrics["value_moved_bytes_total"] > 0
        self.stats["rounds with an archive"] += bool(glob.glob(self.node.node.data + "/**/*.segment", recursive=True))

    # --- the power ---

    def arm(self, flushes_most):
        count = self.dice.randint(1, flushes_most)
        self.filesystem.tell("arm", *((count, 0) if self.dice.random() < 0.7 else (0, count * self.dice.randint(1, 4))))

    def run_until_cut(self, seconds=20):
        self.wait_for(lambda: not any(thread.is_alive() for thread in self.threads), seconds)

    def start_until_cut(self, flushes_most):
        def is_up():
            try:
                return self.node.api().ask("GET", "/v1/kv/none")[0] == 404
            except NET_ERRORS:
                return self.node.has_ended()

        self.arm(flushes_most)
        self.node.start()
        # The request may hang until the node is killed.
        prober = threading.Thread(target=self.wait_for, args=(is_up, 60), daemon=True)
        prober.start()
        self.wait_for(lambda: not prober.is_alive(), 60)

    def switch_off(self):
        """The node dies before the disk answers again, or it would acknowledge what the disk no longer keeps."""
        self.filesystem.tell("cut")
        self.stop.set()
        self.node.kill()
        self.filesystem.tell("off")
        self.node.end()
        self.rest()

    def cut(self, kind):
        disk = self.filesystem
        self.switch_off()
        self.stats.update(["cuts", f"cuts {kind}"])
        self.stats["cuts that kept only some unflushed blocks"] += 0 < disk.kept < disk.unflushed
        self.node.note(f"power cut {self.stats['cuts']}, {kind}: {disk.unflushed} unflushed blocks, {disk.kept} kept")
        disk.reboot()
        disk.tell("style", self.dice.choice([0, 20, 50, 50, 80, 95, 100]), self.dice.choice([0, 0, 0, 3000]), self.dice.getrandbits(30))

    # --- the situations ---

    def until_first(self):
        self.node.end()
        self.rest()
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.filler)
        self.node.renew(self.filesystem)
        self.ledger = Ledger(self.dice, self.stats)
        self.start_until_cut(70)
        if not self.filesystem.is_cut.is_set():
            self.load(1)
            self.run_until_cut()

    def until_load(self):
        self.arm(120)
        self.run_until_cut()

    until_recovery = until_load

    def until_idle(self):
        self.rest()
        time.sleep(self.dice.choice([0, 0.03, 0.1, 0.5, 1.2, 3, 6.5]) if self.dice.random() < 0.95 else 17)

    def until_purge(self):
        if self.dice.random() < 0.6:
            self.rest()
        self.compact(True)
        self.arm(150)
        self.run_until_cut()

    def until_switch(self):
        """These rows may come faster than the archive takes them, and [window] memory then ends the past without any cut."""
        self.filesystem.tell("arm", 0, 0, self.dice.choice([1, 1, 1, 2, 3, 5]))
        self.ledger.may_lose_past = True
        for client in self.ledger.clients:
            client.writes_many_rows = True
        self.run_until_cut(40)
        for client in self.ledger.clients:
            client.writes_many_rows = False

    def until_stop(self):
        self.node.node.process.terminate()
        self.arm(30)
        self.wait_for(self.node.has_ended, 60)

    def until_full(self):
        """Another file takes most of the disk, and the node's own values the rest."""
        self.ledger.may_lose_past = True
        space = os.statvfs(self.filesystem.root)
        with open(self.filler, "wb") as f:
            os.posix_fallocate(f.fileno(), 0, max(1, space.f_bavail * space.f_frsize - (self.dice.randint(30, 50) << 20)))
            os.fsync(f.fileno())
        api = self.node.api()
        with contextlib.suppress(*NET_ERRORS):
            while api.ask("PUT", f"/v1/kv/z/{self.dice.getrandbits(60)}", os.urandom(150000).hex())[0] < 300:
                pass
        self.arm(10)
        self.filesystem.is_cut.wait(1)

    def until_kill(self):
        if self.dice.random() < 0.3:
            self.compact(True)
        self.node.kill_before_sync(self.dice.randint(1, 40))
        self.wait_for(self.node.was_killed_before_sync, 5)
        if not self.node.was_killed_before_sync():  # as with a static program, which preloads nothing
            self.node.end()
            self.node.start()
        self.outlive_mishap()

    def until_errors(self):
        if self.dice.random() < 0.3:
            self.compact(True)
        self.ledger.may_lose_past = True
        before = self.filesystem.tell("fail", self.dice.randint(0, 60), self.dice.choice([1, 1, 3]))
        self.wait_for(lambda: self.filesystem.tell("count") > before, 5)
        self.write_some(1)
        self.stats["failed writes of the disk"] += self.filesystem.tell("fail") - before
        try:
            self.outlive_mishap()
        except Down as e:
            self.stats["I/O errors that needed a new mount"] += 1
            self.node.note(f"no service until the next mount: {e}")

    def outlive_mishap(self):
        """The power fails at once, or soon, or after the next worker has served from what the page cache has."""
        how = self.dice.random()
        if how < 0.2:
            self.write_back(self.dice)
        elif how < 0.5:
            self.arm(40)
            self.filesystem.is_cut.wait(3)
        else:
            self.rest()
            self.ledger.check(self.node.api())
            self.load()
            self.arm(60)
            self.run_until_cut()

    def make_room(self):
        """The node has started on its full disk. A delete must bring it back to work."""
        api, end = self.node.api(), time.monotonic() + PATIENCE
        for request in ("DELETE", "/v1/kv?prefix=z/"), ("PUT", "/v1/kv/z/small", "x"):
            while (answer := api.ask(*request))[0] >= 300:
                if time.monotonic() > end:
                    raise Loss(f"a full disk refuses {request[0]} for good: {answer}")
                time.sleep(0.5)

    def await_archive(self):
        """A start may find the memory for history full, and then the next writes would end the past before the archive's first step."""
        def has_room():
            return self.node.arguments.defaults or self.node.api().metrics()["window_bytes"] <= WINDOW_BYTES / 2

        self.stats["waits for the archive"] += not has_room()
        self.wait_for(has_room, 15)

    def play(self, kind):
        """Unless it is `first`, the node runs and has been checked. Raises Loss."""
        if kind != "first":
            self.warm_up()
        getattr(self, f"until_{kind}")()
        self.cut(KINDS[kind][1])
        if kind == "recovery" or self.dice.random() < 0.1:
            for _ in range(self.dice.randint(1, 3)):
                self.start_until_cut(35)
                self.cut("during a start")
        self.node.start()
        self.ledger.check(self.node.api())
        self.ledger.check_scrub(self.node.api())
        if reports := self.node.nodes.take_reports():
            raise Loss(reports[0].strip())
        if kind == "full":
            self.make_room()
        elif kind == "switch":
            self.await_archive()

    def draw_kind(self, last, kinds):
        if last == "full":  # for a while the node keeps its past in memory only
            return "first"
        kind = self.dice.choices(kinds, [KINDS[kind][0] for kind in kinds])[0]
        if kind == "first" and self.ledger.revision() > 100 and len(kinds) > 1 and self.dice.random() < 0.6:
            return "load"  # so that some directories grow old
        return "first" if "first" in kinds and self.ledger.revision() < 20 and self.dice.random() < 0.6 else kind
