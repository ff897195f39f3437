"""What is done to a cluster. Each nemesis acts for a while and leaves the world healed, as far as it can itself:
World.heal() comes after it."""

import contextlib
import dataclasses
import email.utils
import itertools
import os
import re
import signal
import subprocess
import time
from typing import Callable

import requests

from contest import pause_holder
from nodes import BUILD, PATIENCE, is_alive, wait_until
from under_load import Load, status
from workloads import LEAST_DURING, LOADS, judge_files
from world import Clone, kill_at_once

HOUR = 3600
LOSS_TOLD = 4  # seconds: by then each process has looked whether there is room to say that lines were lost


@dataclasses.dataclass
class Nemesis:
    kind: str  # one of a kind at a time
    act: Callable  # (world, dice, seconds); returns why it came to nothing, if it did
    goes_on: bool  # a majority can work all the time
    alone: bool  # it judges the recovery itself, which another nemesis might prevent


NEMESES = {}


def nemesis(kind, goes_on, alone=False):
    def enlist(act):
        NEMESES[act.__name__.replace("_", " ")] = Nemesis(kind, act, goes_on, alone)
        return act

    return enlist


def leader_of(world):
    """Who leads as it seems now; anybody when nobody does."""
    said = [s["leader"]["id"] for n in world.all if n.is_up() and (s := status(n)) and s.get("leader")]
    wanted = max(set(said), key=said.count) if said else world.all[0].id
    return next(n for n in world.all if n.id == wanted)


def minority(world, dice):
    return dice.sample(world.all, (len(world.all) - 1) // 2)


def majority(world, dice):
    return dice.sample(world.all, len(world.all) // 2 + 1)


def both_ways(pairs):
    return {cut for a, b in pairs for cut in ((a, b), (b, a))}


def between(some, others):
    return both_ways(itertools.product(some, others))


# --- processes ---


def kill_and_start(victims, seconds):
    kill_at_once(victims)
    time.sleep(seconds)
    for node in victims:
        node.launch()


@nemesis("process", goes_on=True)
def kill_the_leader(world, _dice, seconds):
    kill_and_start([leader_of(world)], seconds)


@nemesis("process", goes_on=True)
def kill_a_minority(world, dice, seconds):
    kill_and_start(minority(world, dice), seconds)


@nemesis("process", goes_on=False)
def kill_a_majority(world, dice, seconds):
    kill_and_start(majority(world, dice), seconds / 2)
    time.sleep(seconds / 2)


@nemesis("process", goes_on=False)
def kill_all(world, _dice, seconds):
    kill_and_start(world.all, seconds / 4)
    time.sleep(seconds * 3 / 4)


@nemesis("process", goes_on=False)
def kill_again_and_again(world, dice, seconds):
    """Whoever is next, before the last one has caught up."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        kill_and_start([dice.choice(world.all)], dice.uniform(0, 0.3))


def pause(victims, seconds):
    for node in victims:
        node.freeze()
    time.sleep(seconds)
    for node in victims:
        node.thaw()


@nemesis("process", goes_on=True)
def pause_the_leader(world, _dice, seconds):
    pause([leader_of(world)], seconds)


@nemesis("process", goes_on=True)
def pause_a_follower(world, dice, seconds):
    leader = leader_of(world)
    pause([dice.choice([n for n in world.all if n is not leader])], seconds)


@nemesis("process", goes_on=False)
def pause_leaders_in_turn(world, dice, seconds):
    """Short pauses of whoever leads: each wakes up as the leader that it was."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        pause([leader_of(world)], dice.uniform(0.5, 1.5))


@nemesis("process", goes_on=True)
def pause_an_http_worker(world, _dice, seconds):
    """The leader's. Its consensus worker goes on, ends leases, and grants locks to waiters that cannot hear of it."""
    leader = leader_of(world)
    pid = leader.workers().get("http 0")
    if pid is None:
        return f"{leader.id} has no HTTP worker"
    with contextlib.suppress(ProcessLookupError):  # the supervisor may replace it
        os.kill(pid, signal.SIGSTOP)
        time.sleep(seconds)
        os.kill(pid, signal.SIGCONT)
    return None


@nemesis("client", goes_on=True)
def pause_the_holder(world, _dice, seconds):
    """It wakes up when its lock is long gone, and writes."""
    return None if pause_holder(world, seconds) else "nobody held the lock"


# --- logs that are cut, and images ---


def images_begun(world):
    count = 0
    for node in world.all:
        with open(node.log_path, encoding="utf-8", errors="replace") as f:
            count += f.read().count("receiving a snapshot from=")
    return count


def wait_cut(node, last, end):
    """Until the log of this one begins behind what another had when it was left behind."""
    while time.monotonic() < end and not ((s := status(node)) and s["first"] > last + 1):
        time.sleep(0.05)


@nemesis("process", goes_on=False)
def image_is_broken_off(world, dice, seconds):
    """A follower that is away until the log does not reach back to it; then sender and receiver die, in the middle."""
    before, end = images_begun(world), time.monotonic() + seconds
    leader = leader_of(world)
    follower = dice.choice([n for n in world.all if n is not leader])
    last = (status(follower) or {"last": 0})["last"]
    kill_at_once([follower])
    wait_cut(leader, last, end)
    follower.launch()
    for who in [lambda: follower, lambda: leader_of(world), lambda: follower, lambda: follower]:
        time.sleep(dice.uniform(0.1, 0.6))
        kill_and_start([who()], 0)
    return None if images_begun(world) > before else "nobody needed an image"


@nemesis("backup", goes_on=True)
def backups(world, dice, seconds):
    """One after the other, of any node. What ends without being cut off is whole."""
    whole, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        try:
            with requests.get(f"{dice.choice(world.all).url}/v1/backup", stream=True, headers=world.as_admin(), timeout=5) as answer:
                whole += answer.status_code == 200 and sum(map(len, answer.iter_content(1 << 16))) > 0
        except requests.RequestException:
            time.sleep(0.05)
    return None if whole > 0 else "no backup came to its end"


# --- members: a process and a disk at once ---


@nemesis("process", goes_on=True)
def disk_of_a_follower_is_lost(world, dice, seconds):
    """Its node comes back on an empty one, and takes the place of its former self."""
    leader = leader_of(world)
    world.lose_disk(dice.choice([n for n in world.all if n is not leader]))
    time.sleep(seconds)


@nemesis("process", goes_on=True)
def disk_loses_a_write(world, dice, seconds):
    """Of a key that no workload reads. The scrub after the start finds it, and the node gets a new state."""
    victim = dice.choice(world.all)
    try:
        requests.put(victim.url + "/v1/kv/~lost-write", data=b"1", headers=world.as_admin(), timeout=5).raise_for_status()
    except requests.RequestException:
        return f"{victim.id} took no write"
    world.damaged.add(victim.http)
    victim.stop()
    subprocess.run([os.path.join(BUILD, "tests/system/tool/rot"), victim.data, "~lost-write"], check=True)
    world.seclude(victim)  # it has fallen behind, and an image would replace a large state before its scrub is over
    try:
        victim.launch().wait_log("its records do not add up to the state hash")
    finally:
        world.seclude(None)
    time.sleep(seconds)
    return None


def damage_value(node, value):
    """Changes a bit of every copy in its value files."""
    for path in node.value_files():
        with contextlib.suppress(FileNotFoundError), open(path, "r+b") as f:
            for copy in re.finditer(value, f.read()):
                os.pwrite(f.fileno(), bytes([value[0] ^ 1]), copy.start())


@nemesis("process", goes_on=True)
def value_file_is_damaged(world, dice, seconds):
    """Under a running node. A read, the collector or the scrub finds it, and the node gets a new state."""
    victim, value = dice.choice(world.all), dice.randbytes(100).hex().encode()
    try:
        requests.put(victim.url + "/v1/kv/~damaged", data=value, headers=world.as_admin(), timeout=5).raise_for_status()
    except requests.RequestException:
        return f"{victim.id} took no write"
    if world.access:  # a repair needs the node's token, which it has from its next start on
        victim.stop()
        victim.start()
    seen = len(victim.log())
    world.damaged.add(victim.http)

    def is_found():
        if re.search(r"the state is damaged file=\S+/values\.", victim.log()[seen:]):
            return True
        damage_value(victim, value)  # again and again, because the collector may have read it just before
        return False

    wait_until(is_found, f"{victim.id} to find the damage")
    time.sleep(seconds)
    return None


@nemesis("process", goes_on=True)
def member_goes_and_comes(world, dice, seconds):
    """Removed, whoever it is; when it has served for a while without being a member it comes back on an empty disk."""
    node = dice.choice(world.all)
    try:
        requests.delete(f"{dice.choice(world.all).url}/v1/members/{node.id}", headers=world.as_admin(), timeout=5)
    except requests.RequestException:
        pass  # it may have been begun all the same
    time.sleep(seconds)
    world.lose_disk(node)


def incarnations(world):
    """{id: incarnation} of the members, as somebody says who is there; None when nobody answers."""
    for node in world.all:
        try:
            answer = requests.get(node.url + "/v1/members", headers=world.as_admin(), timeout=2)
            return {m["id"]: m["incarnation"] for m in answer.json()["members"]}
        except (requests.RequestException, ValueError, KeyError):
            continue
    return None


def ask_clone(world, clone, end):
    """Clients that know no other node. What they were told is judged."""
    load = Load(world, [clone], "--connections", "3", "--value-size", "64", *LOADS["register"])
    load.wait_writes(LEAST_DURING)  # the clone has yet to connect to the members
    time.sleep(max(1.0, end - time.monotonic()))
    load.process.terminate()
    load.process.communicate(timeout=120)
    flaws = judge_files(load.history)
    assert not flaws, f"through the clone: {flaws}"


@nemesis("process", goes_on=True)
def clone_of_a_member(world, dice, seconds):
    """A second node with the id of a live one: it is not added, passes on what it is asked, and evicts nobody."""
    end = time.monotonic() + seconds
    before, clone = incarnations(world), Clone(world, dice.choice(world.all))
    try:
        clone.launch()
        clone.wait_log(f"the id {clone.member.id} is in use by the member at {clone.member.peer}")
        ask_clone(world, clone, end)
        after = incarnations(world)
        if not before or not after:
            return "nobody says who the members are"
        assert before == after, f"the members were {before} and are {after}"
        return None
    finally:
        clone.vanish()


# --- addresses ---


def move(world, victims, dice):
    """Each comes back at another peer address, and its list says where all are now. Who stays is not told."""
    kill_at_once(victims)
    for node in victims:
        node.peer = f"{node.address}:{dice.randint(9001, 9999)}"
    for node in victims:
        node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in world.all)
        node.launch()


def peers_known(world):
    """{id: peer address} of the members, as somebody says who is there; None when nobody answers."""
    for node in world.all:
        try:
            answer = requests.get(node.url + "/v1/members", headers=world.as_admin(), timeout=2)
            return {m["id"]: m["peer"] for m in answer.json()["members"]}
        except (requests.RequestException, ValueError, KeyError):
            continue
    return None


@nemesis("process", goes_on=False)
def addresses_change(world, dice, seconds):
    """A few move, then all at once: they find each other, and the cluster knows where each one is."""
    move(world, minority(world, dice), dice)
    time.sleep(seconds / 2)
    move(world, world.all, dice)
    time.sleep(seconds / 2)
    end = time.monotonic() + PATIENCE
    while (known := peers_known(world)) != {n.id: n.peer for n in world.all} and time.monotonic() < end:
        time.sleep(0.2)
    assert known == {n.id: n.peer for n in world.all}, f"the cluster knows {known}"


@nemesis("process", goes_on=True)
def keys_rotate(world, _dice, seconds):
    """The secret or the authority is replaced, so every connection is made again several times. In a plain cluster the
    nodes only reload."""

    def reload(node):
        if node.is_up() and node.workers():  # before that, HUP would end it
            node.process.send_signal(signal.SIGHUP)
        time.sleep(seconds / 3 / len(world.all))

    if world.tls:
        world.protect.rotate(world.all, reload)
    else:
        for node in world.all * 3:
            reload(node)


@nemesis("process", goes_on=True)
def priorities_move_the_leader(world, dice, seconds):
    """One follower after the other comes back with the highest priority. The priorities stay, so later rounds have them too."""
    end, taken = time.monotonic() + seconds, False
    while time.monotonic() < end:
        chosen = dice.choice([n for n in world.all if n is not leader_of(world)])
        best = max(int(n.options.get("raft-priority", 1)) for n in world.all)
        chosen.options |= {"raft-priority": min(best + 1, 100), "raft-priority-delay": "1s"}
        kill_and_start([chosen], 0)
        # It may have to install a snapshot first, and another nemesis may keep it from leading.
        with contextlib.suppress(AssertionError):
            taken |= wait_until(lambda: leader_of(world) is chosen, "the takeover")
    return None if taken else "no node took over"


# --- network ---


def hold_partition(world, cut, seconds, refused=False):
    before = world.stopped
    world.partition(cut, refused)
    time.sleep(seconds)
    world.partition([])
    return None if world.stopped > before else "no packet met the partition"


@nemesis("network", goes_on=True)
def isolate_the_leader(world, _dice, seconds):
    leader = leader_of(world)
    return hold_partition(world, between([leader], [n for n in world.all if n is not leader]), seconds)


@nemesis("network", goes_on=False)
def reset_leaders_in_turn(world, dice, seconds):
    """Cut off so that the others know at once, and elect another while it still believes that it leads."""
    end = time.monotonic() + seconds
    nothing = None
    while time.monotonic() < end:
        leader = leader_of(world)
        others = [n for n in world.all if n is not leader]
        nothing = hold_partition(world, between([leader], others), dice.uniform(0.4, 0.8), refused=True)
        time.sleep(dice.uniform(0.2, 0.5))
    return nothing


@nemesis("network", goes_on=True)
def majority_and_minority(world, dice, seconds):
    few = minority(world, dice)
    return hold_partition(world, between(few, [n for n in world.all if n not in few]), seconds)


@nemesis("network", goes_on=False)
def halves_in_turn(world, dice, seconds):
    """From one split to another with nothing in between: whoever lagged in the minority may stand now; of four nodes
    two and two are no majority."""
    end = time.monotonic() + seconds
    nothing = None
    while time.monotonic() < end:
        some = dice.sample(world.all, dice.randint(1, len(world.all) // 2))
        cut = between(some, [n for n in world.all if n not in some])
        nothing = hold_partition(world, cut, dice.uniform(0.3, 1.2), dice.random() < 0.5)
    return nothing


@nemesis("network", goes_on=True)
def ring(world, dice, seconds):
    """Everybody hears a majority, and no two the same one: the neighbours at the table. Of three all are neighbours."""
    if len(world.all) == 3:
        return bridge(world, dice, seconds)
    order = dice.sample(world.all, len(world.all))
    apart = [(a, b) for i, a in enumerate(order) for j, b in enumerate(order) if 1 < j - i < len(order) - 1]
    return hold_partition(world, both_ways(apart), seconds)


@nemesis("network", goes_on=True)
def bridge(world, dice, seconds):
    """Two halves that only one node hears."""
    order = dice.sample(world.all, len(world.all))
    half = len(order) // 2
    return hold_partition(world, between(order[:half], order[half + 1 :]), seconds)


@nemesis("network", goes_on=True)
def mute_leader(world, _dice, seconds):
    """It hears, and is not heard."""
    leader = leader_of(world)
    return hold_partition(world, {(leader, n) for n in world.all if n is not leader}, seconds)


@nemesis("network", goes_on=True)
def deaf_leader(world, _dice, seconds):
    """It is heard, and does not hear."""
    leader = leader_of(world)
    return hold_partition(world, {(n, leader) for n in world.all if n is not leader}, seconds)


@nemesis("network", goes_on=False)
def one_way_links(world, dice, seconds):
    """Some links carry one direction only."""
    pairs = list(itertools.combinations(world.all, 2))
    cut = [dice.choice([(a, b), (b, a)]) for a, b in dice.sample(pairs, len(pairs) // 2)]
    return hold_partition(world, cut, seconds)


@nemesis("network", goes_on=False)
def flapping(world, dice, seconds):
    """The leader is cut off, comes back, is cut off ..."""
    before, end = world.stopped, time.monotonic() + seconds
    while time.monotonic() < end:
        isolate_the_leader(world, dice, dice.uniform(0.2, 1.2))
        time.sleep(dice.uniform(0.05, 0.8))
    return None if world.stopped > before else "no packet met the partition"


@nemesis("network", goes_on=False)
def loss(world, dice, seconds):
    before = world.stopped
    world.lose(dice.randint(5, 30))
    time.sleep(seconds)
    world.lose(0)
    return None if world.stopped > before else "no packet was lost"


@nemesis("network", goes_on=False)
def delay(world, dice, seconds):
    """And packets overtake one another."""
    before, least = world.stopped, dice.choice([10, 50, 100, 300])
    world.delay(least, least)
    time.sleep(seconds)
    world.delay_no_more()
    return None if world.stopped > before else "no packet was delayed"


# --- disks ---


@nemesis("disk", goes_on=True)
def disk_of_the_leader_hangs(world, _dice, seconds):
    leader = leader_of(world)
    leader.fall_ill("hang")
    time.sleep(seconds)
    leader.recover()
    return None if "the disk hangs" in leader.log() else f"the disk of {leader.id} did not hang"


@nemesis("disk", goes_on=True)
def slow_disks(world, _dice, seconds):
    for node in world.all:
        node.fall_ill("slow 50")
    time.sleep(seconds)
    for node in world.all:
        node.recover()


@nemesis("disk", goes_on=False, alone=True)
def all_disks_are_very_slow(world, dice, seconds):
    """Each sync takes longer than an election timeout. Nobody could do better, so the leader stays."""
    ms = dice.choice([700, 1000, 1500])
    leader = leader_of(world)
    term = wait_until(lambda: status(leader), f"the status of {leader.id}")["term"]
    # The leader is the last, because it would give way to a disk that is still fast.
    for node in sorted(world.all, key=lambda node: node is leader):
        node.fall_ill(f"slower {ms}")
    time.sleep(max(seconds, 4 * ms / 1000))
    seen = {(s["term"], (s.get("leader") or {}).get("id")) for s in map(status, world.all) if s}
    for node in world.all:
        node.recover()
    assert seen == {(term, leader.id)}, f"{leader.id} led in term {term}, but with {ms} ms for each sync the nodes see {seen}"


def is_dispensable(node, path):
    """The past is also in memory, and a state that is being built fails alone. So a node gives these files up, and goes on."""
    folder = os.path.relpath(path, node.data).split(os.sep)[0]
    return folder == "window" or (folder.startswith("state.") and folder != os.readlink(os.path.join(node.data, "state")))


@nemesis("disk", goes_on=True)
def sync_fails(world, dice, seconds):
    """Once, on the leader or a follower: the process ends, and its successor carries on."""
    victim = leader_of(world) if dice.random() < 0.5 else dice.choice(world.all)
    victim.fall_ill("fail")
    time.sleep(seconds)
    if not (failed := victim.take_failed_sync()):
        return f"{victim.id} had nothing to sync"
    process, path = failed
    if is_dispensable(victim, path):
        return f"the sync that failed was of {path}, which {victim.id} can do without"
    wait_until(lambda: not is_alive(process), f"{victim.id} to end, because its sync of {path} has failed")
    return None


@nemesis("disk", goes_on=True, alone=True)
def sync_of_the_past_fails(world, dice, seconds):
    """Once: the node says that it keeps the past in memory, and goes on."""
    victim = dice.choice(world.all)
    if victim.has_paused_window():
        return f"{victim.id} keeps no past on its disk"
    logged = victim.logged()
    victim.fall_ill(f"fail {victim.data}/window/")
    process, path = wait_until(victim.take_failed_sync, f"{victim.id} to sync its past")
    wait_until(lambda: re.search("kept in memory only|stay in memory", victim.log_from(logged)), f"{victim.id} to give up {path}")
    time.sleep(seconds)
    assert is_alive(process), f"{victim.id} ended, although it can do without {path}"


@nemesis("disk", goes_on=True)
def disk_is_broken(world, dice, seconds):
    """Every sync of one node fails, also those of its next lives."""
    victim = leader_of(world) if dice.random() < 0.5 else dice.choice(world.all)
    before = victim.workers().get("consensus")
    victim.fall_ill("broken")
    time.sleep(seconds)
    victim.recover()
    return f"{victim.id} had nothing to sync" if before is not None and is_alive(before) else None


def keep_full(victims, seconds):
    """Until each has said that it is full, and then for `seconds`. No process ends for that, whatever of the reserve is
    taken, too."""
    lives = {n: (n.process, n.workers().get("consensus")) for n in victims}
    silent = set(victims)  # have not said it yet

    def is_killed(node):
        return node.process is not lives[node][0] or not node.is_up()

    def fill_and_ask():
        """A node checks its disk only once a second, and may free space by itself: no single moment tells."""
        for node in victims:
            node.fill_up()
        time.sleep(0.1)
        silent.difference_update([n for n in silent if (s := status(n)) and s["full"]])
        return all(map(is_killed, silent))  # by another nemesis; it may be unable to start on a full disk

    wait_until(fill_and_ask, f"{', '.join(n.id for n in victims)} to report a full disk")
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        fill_and_ask()
    for node, (_, worker) in lives.items():
        assert is_killed(node) or worker is None or is_alive(worker), f"{node.id} ended for want of space"
        node.recover()
    return f"{', '.join(sorted(n.id for n in silent))} ended before reporting a full disk" if silent else None


@nemesis("disk", goes_on=True)
def disk_of_the_leader_is_full(world, _dice, seconds):
    return keep_full([leader_of(world)], seconds)


@nemesis("disk", goes_on=True)
def disks_of_a_minority_are_full(world, dice, seconds):
    return keep_full(minority(world, dice), seconds)


@nemesis("disk", goes_on=False)
def disks_of_a_majority_are_full(world, dice, seconds):
    return keep_full(majority(world, dice), seconds)


# --- clocks ---


def told_time(node):
    """By the Date of an answer, in seconds since 1970."""
    try:
        said = requests.get(node.url + "/livez", timeout=2).headers["Date"]
    except requests.RequestException:
        return None
    return email.utils.parsedate_to_datetime(said).timestamp()


@nemesis("clock", goes_on=True)
def clocks_jump(world, dice, seconds):
    for node in world.all:
        node.set_clock(dice.choice([-HOUR, HOUR]))
    time.sleep(seconds)
    told = [t for n in world.all if (t := told_time(n))]
    for node in world.all:
        node.set_clock(0)
    return None if told and all(abs(t - time.time()) > HOUR / 2 for t in told) else "the clocks did not jump"


@nemesis("clock", goes_on=True)
def strobe(world, dice, seconds):
    """The clock of every node goes to and fro."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for node in world.all:
            node.set_clock(dice.choice([-HOUR, -1, 0, 1, HOUR]))
        time.sleep(0.05)
    for node in world.all:
        node.set_clock(0)


# --- the log ---


def lines_lost(world):
    """As the nodes' own logs tell."""
    return [sum(map(int, re.findall(r"log lines were lost, .* lost=(\d+)", n.log()))) for n in world.all]


def make_lines(world, dice):
    """Something to log: for each supervisor that its configuration was read again, for consensus workers that another
    one leads."""
    for node in world.all:
        if node.is_up() and node.workers():  # before that, HUP would end it
            node.process.send_signal(signal.SIGHUP)
    try:
        requests.post(f"{dice.choice(world.all).url}/v1/leader", json={"id": dice.choice(world.all).id}, headers=world.as_admin(), timeout=2)
    except requests.RequestException:
        pass  # all that matters is that somebody tried


@nemesis("log", goes_on=True)
def stalled_log(world, dice, seconds):
    """Nobody reads what the nodes log, and there is no room for a byte of it."""
    end = time.monotonic() + seconds
    for node in world.all:
        node.log_pipe.stall()
        node.may_forget = True  # the line that tells of an image may be lost
    while time.monotonic() < end:
        make_lines(world, dice)
        time.sleep(dice.uniform(0.2, 1))
    for node in world.all:
        node.log_pipe.resume()
    time.sleep(LOSS_TOLD)
    return None if all(lines_lost(world)) else "a node lost no line of its log"


def draw(dice):
    """The names of one to three, of different kinds."""
    kinds = dice.sample(["process", "network", "disk", "clock", "backup", "log", "client"], dice.choice([1, 1, 1, 2, 2, 3]))
    if "process" in kinds and "log" in kinds:  # that a node is up again is seen by a line of its log
        kinds.remove("log")
    return [dice.choice([name for name, n in NEMESES.items() if n.kind == kind and (len(kinds) == 1 or not n.alone)]) for kind in kinds]


def go_on(names):
    """Whether a majority can work all the time under all of them: two that each leave one may leave none."""
    return len(names) == 1 and NEMESES[names[0]].goes_on
