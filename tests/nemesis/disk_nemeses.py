"""Nemeses that the cluster must outlive without an operator: small disks, and sectors that cannot be read.

The law: while a majority has room for its live keys, the cluster comes back by itself. So each of these waits for that while
the disks are still as it made them, before World.heal().

Every node must then serve every kind of request, and a majority must be ready. Only a node that is still full may be unready. A node
that runs on a full disk and never reports it fails the round.
"""

import concurrent.futures
import contextlib
import itertools
import os
import re
import subprocess
import time
import uuid

import requests

import availability
from etcd_clients import PASSING, connect, credentials, etcdrpc, grpc
from nemeses import minority, nemesis
from nodes import BUILD, PATIENCE, bearer, is_alive, wait_until
from past import Compacted, page_at
from transfers import ANSWER_SECONDS, PAUSE, TIMEOUT
from under_load import status
from world import DISK_BYTES, SECTOR_BYTES

MIB = 1 << 20
CLIENTS = 8  # of a burst
LARGE_VALUES, LARGE_BYTES, AMPLIFIED_TXNS = 16, 256 << 10, 64  # together they ask for 256 MiB
VOLUMES_MIB = (96, 160, 256, 400, 512)  # their segments have 1, 2, 4, 4 and 8 MiB
FOLDERS, BATCH_KEYS, VALUE_BYTES = 16, 100, 2000
FILL_BYTES_MOST = 200 * MIB  # the room, and the logs and the past of earlier rounds, which give way
REFUSALS = 10  # without a success between them; the first ones end when the past has given way, and the logs are cut


def answer_of(node, method, path, headers=None, **fields):
    """Its JSON, which has a `code` if the request has failed; or None."""
    try:
        return requests.request(method, node.url + path, headers=bearer() | (headers or {}), timeout=TIMEOUT, **fields).json()
    except requests.RequestException:
        return None


def is_done(answer):
    return bool(answer) and "code" not in answer


def insist(nodes, method, path, **fields):
    """Asks the nodes in turn until one has done it, and returns its answer."""
    turns = itertools.cycle(nodes)

    def attempt():
        answer = answer_of(next(turns), method, path, **fields)
        return answer if is_done(answer) else None

    return wait_until(attempt, f"{method} {path} to succeed", ANSWER_SECONDS)


def burst(act, items):
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(act, items))


# --- small disks ---


@contextlib.contextmanager
def small_disks(world, rooms):
    """rooms: {node: the bytes that it may write before it counts as full}. No worker may end for want of space."""
    lives = {node: (node.process, node.workers().get("consensus")) for node in world.all}
    for node, room in rooms.items():
        node.limit_disk(room)
    yield
    for node, (process, worker) in lives.items():
        is_killed = node.process is not process or not node.is_up()  # by another nemesis
        assert is_killed or worker is None or is_alive(worker), f"{node.id} ended for want of space"


def wait_back(world):
    """Every node serves every kind of request, and a majority is ready. A follower that has missed too much stays full, and passes
    its requests on (docs/decisions/0065). Nothing else may keep a node from being ready."""
    since = time.monotonic()
    burst(lambda node: availability.wait_served(node, since, "without an operator"), world.all)

    def is_back():
        unready = [node for node in world.all if not availability.is_ready(node)]
        return 2 * len(unready) < len(world.all) and all((status(node) or {}).get("full") for node in unready)

    wait_until(is_back, "a majority to be ready without an operator, and the others to be full", availability.LIMIT_SECONDS)


def send_amplified(channel, keys):
    """A request of some hundred bytes that writes all those values again. True if it was done."""
    puts = [etcdrpc.RequestOp(request_put=etcdrpc.PutRequest(key=key.encode(), ignore_value=True)) for key in keys]
    try:
        return etcdrpc.KVStub(channel).Txn(etcdrpc.TxnRequest(success=puts), TIMEOUT, credentials()).succeeded
    except grpc.RpcError as e:
        assert e.code() in (*PASSING, grpc.StatusCode.RESOURCE_EXHAUSTED), f"{e.code()} {e.details()}"
        return False


@nemesis("disk", goes_on=False, alone=True)
def small_requests_write_much(world, dice, _seconds):
    """They ask for several times the room of any disk, but the live keys do not grow. A minority has next to no room."""
    keys = [f"~large/{n}" for n in range(LARGE_VALUES)]
    for key in keys:
        insist(world.all, "PUT", f"/v1/kv/{key}", data=dice.randbytes(LARGE_BYTES))
    cramped = minority(world, dice)
    rooms = {node: MIB if node in cramped else dice.randint(32, 80) * MIB for node in world.all}
    with small_disks(world, rooms), contextlib.ExitStack() as stack:
        channels = [stack.enter_context(connect(world, node)) for node in world.all]
        done = burst(lambda channel: send_amplified(channel, keys), dice.choices(channels, k=AMPLIFIED_TXNS))
        wait_back(world)
        insist(world.all, "DELETE", "/v1/kv?prefix=~large/")
    return None if any(done) else "no transaction was done"


@nemesis("disk", goes_on=False, alone=True)
def keys_fill_the_disks(world, dice, _seconds):
    """Clients write until the cluster refuses, and then delete their folders all at once."""
    numbers, taken, refusals = itertools.count(), 0, 0

    def is_answered():
        nonlocal taken, refusals
        folder = f"~fill/{dice.randrange(FOLDERS)}/"
        batch = [{"put": {"key": f"{folder}{next(numbers):0100}", "value": "v" * VALUE_BYTES}} for _ in range(BATCH_KEYS)]
        answer = answer_of(dice.choice(world.all), "POST", "/v1/batch", json=batch)
        if is_done(answer):
            taken, refusals = taken + BATCH_KEYS * VALUE_BYTES, 0
        elif answer and answer["code"] == "full":
            refusals += 1
            time.sleep(PAUSE)
        else:
            return False
        return True

    with small_disks(world, {node: dice.randint(24, 40) * MIB for node in world.all}):
        while refusals < REFUSALS:
            wait_until(is_answered, "a batch to be taken or refused", ANSWER_SECONDS)
            assert taken < FILL_BYTES_MOST, f"the disks have taken {taken} bytes and do not stay full"
        burst(lambda folder: insist(world.all, "DELETE", f"/v1/kv?prefix=~fill/{folder}/"), range(FOLDERS))
        wait_back(world)


def restart_with(world, node, options):
    node.stop()
    node.options = options
    node.start()
    wait_back(world)


def check_snapshot(world, node):
    """A change of the leader may end one."""

    def save():
        with contextlib.suppress(grpc.RpcError), connect(world, node) as channel:
            pieces = etcdrpc.MaintenanceStub(channel).Snapshot(etcdrpc.SnapshotRequest(), PATIENCE, admin)
            return b"".join(piece.blob for piece in pieces)
        return None

    admin = [("token", world.access.admin)] if world.access else []
    snapshot = wait_until(save, f"a snapshot of {node.id}", ANSWER_SECONDS)
    assert len(snapshot) > LARGE_VALUES * LARGE_BYTES
    subprocess.run([os.path.join(BUILD, "holdfastctl"), "backup", "--verify", "-"], input=snapshot, check=True, stdout=subprocess.DEVNULL)


@nemesis("disk", goes_on=False, alone=True)
def defaults_on_small_volumes(world, dice, _seconds):
    """One after the other, the nodes move to volumes of different sizes, and take their defaults. Overwrites of more than the
    smallest one fill none. Then a node that has no room for a temporary file gives a snapshot."""
    given = {node: node.options for node in world.all}
    for node, size in zip(dice.sample(world.all, len(world.all)), itertools.cycle(VOLUMES_MIB)):
        node.may_forget = True
        node.resize_disk(size * MIB)
        derived = {name: value for name, value in given[node].items() if name not in ("log-segment", "log-budget", "window-disk")}
        restart_with(world, node, derived | {"etcd-snapshots": "yes"})
    logged = {node: node.logged() for node in world.all}
    for n in range(VOLUMES_MIB[0] * MIB // LARGE_BYTES):
        insist(world.all, "PUT", f"/v1/kv/~large/{n % LARGE_VALUES}", data=dice.randbytes(LARGE_BYTES))
    for node in world.all:
        assert "the filesystem is full" not in node.log_from(logged[node]), f"overwrites have filled the volume of {node.id}"
    with small_disks(world, {(cramped := dice.choice(world.all)): MIB}):
        check_snapshot(world, cramped)
    insist(world.all, "DELETE", "/v1/kv?prefix=~large/")
    for node in world.all:
        node.resize_disk(DISK_BYTES)
        restart_with(world, node, given[node])


# --- sectors that cannot be read ---


def spoil_sectors(node, value):
    """A sector in the middle of every copy in its value files."""
    for path in node.value_files():
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
            for copy in re.finditer(value, f.read()):
                node.spoil_sector(os.fstat(f.fileno()), copy.start() + len(value) // 2)


def value_on(node, revision=None):
    """Of the key ~sector. None: no answer, or the node lacks that revision."""
    with contextlib.suppress(requests.RequestException, Compacted):
        return b"".join(k["value"].encode() for k in page_at(node, "~sector", revision, patience=TIMEOUT, level="stale")["keys"])
    return None


def put_value(world, dice, victim):
    """Returns (the value, its revision) once the victim has it. Its middle sector holds nothing else."""
    value = dice.randbytes(2 * SECTOR_BYTES).hex().encode()
    answer = insist(world.all, "PUT", "/v1/kv/~sector", data=value, headers={"Idempotency-Key": uuid.uuid4().hex})
    wait_until(lambda: value_on(victim) == value, f"the value on {victim.id}")
    return value, answer["revision"]


def has_met_sector(node, logged):
    """Its first report of damage must name the true cause."""
    report = re.search(r"the state is damaged .*\n", node.log_from(logged))
    assert not report or re.search(r"file=\S+/values\..*the device cannot read it", report[0]), f"{node.id} logs: {report[0]}"
    return bool(report)


@nemesis("process", goes_on=True, alone=True)
def sector_of_a_value_is_unreadable(world, dice, seconds):
    """The node gets a new state, though the sector stays as it is."""
    victim = dice.choice(world.all)
    if world.access:  # a repair needs the node's token, which it has from its next start on
        victim.stop()
        victim.start()
    (value, _), logged = put_value(world, dice, victim), victim.logged()
    world.damaged.add(victim.http)
    # Again and again, because the collector may have moved the value.
    wait_until(lambda: has_met_sector(victim, logged) or spoil_sectors(victim, value), f"{victim.id} to meet the sector")
    time.sleep(seconds)
    wait_until(lambda: "installed a snapshot" in victim.log_from(logged), f"the repair of {victim.id}", 2 * PATIENCE)
    wait_back(world)
    wait_until(lambda: value_on(victim) == value, f"the value on {victim.id} after its repair")


@nemesis("process", goes_on=True, alone=True)
def sector_of_an_old_value_is_unreadable(world, dice, seconds):
    """No key needs it, so the node goes on with the state that it has. Reads of its revision lead the node to the sector."""
    victim = dice.choice(world.all)
    logged, worker = victim.logged(), victim.workers().get("consensus")
    victim.may_forget = True

    def replace_and_spoil():
        """The value may still be in memory, or its file may be gone already."""
        old, revision = put_value(world, dice, victim)
        put_value(world, dice, victim)
        spoil_sectors(victim, old)
        assert value_on(victim, revision) in (old, None), f"{victim.id} has a wrong value at revision {revision}"
        return has_met_sector(victim, logged)

    wait_until(replace_and_spoil, f"{victim.id} to meet the sector")
    time.sleep(seconds)
    assert is_alive(worker) and "is quarantined" not in victim.log_from(logged), f"{victim.id} gave up its state for an old value"
    put_value(world, dice, victim)
