"""What must be true of nodes that start from what a power failure has left: they start, they say no damage, and all
that was acknowledged before the cut is there and nothing that was begun after it. So is the past, back to the last compaction."""

import glob
import os
import re
import shutil
import subprocess

import requests

from nodes import wait_until
from past import Compacted, Model, count_at, list_at
from under_load import CHECK_HISTORY, status, wait_equal

TOKENS_TRIED = 3  # of each history, the last that were acknowledged
REVISIONS_TRIED = 4  # across what the files held, and as many across the whole window
REVISIONS_KEPT, COMPACTION_STEP = 2000, 250
BULK_KEYS = 9000  # more than an entry lists, so their rows are removed in steps


def truncate(path, to, time_us):
    """The part of a history (tests/load/history.h) that belongs before the cut: what was begun and, where the answer
    had come, what was answered."""
    with open(path, encoding="ascii") as f, open(to, "w", encoding="ascii") as out:
        for line in f:
            if line.startswith("#"):
                out.write(line)
                continue
            time, _, event = line.split(" ", 3)[:3]
            if int(time) < time_us or (event == "invoke" and int(time) == time_us):
                out.write(line)


def check_history(path, node):
    judged = subprocess.run([CHECK_HISTORY, "--least", "0", f"--node={node.http}", path], capture_output=True, text=True, timeout=120)
    return [] if judged.returncode == 0 else [f"{node.id}: {judged.stdout}{judged.stderr}".strip()]


def check_tokens(path, node):
    """A write that was acknowledged is not done a second time."""
    settings, done = {}, []
    with open(path, encoding="ascii") as f:
        for line in f:
            if line.startswith("#"):
                settings.update(w.split("=", 1) for w in line[1:].split() if "=" in w)
                continue
            _, _, event, op, key, value, revision, _, token = line.split()[:9]
            if event == "invoke":
                written = value
            elif event == "ok" and op == "put" and token != "-":
                done.append((key, value if value != "-" else written, int(revision), token))
    for key, value, revision, token in done[-TOKENS_TRIED:]:
        body = value.ljust(int(settings["value-size"]), ".")
        answer = requests.put(f"{node.url}/v1/kv/{key}", data=body, headers={"Idempotency-Key": token}, timeout=30)
        if answer.status_code not in (200, 201) or answer.json()["revision"] != revision or "Holdfast-Replayed" not in answer.headers:
            yield f"{node.id}: {key} with token {token} had revision {revision}, now: {answer.status_code} {answer.text}"


def changes_of_batch(number):
    """Each writes its number to three keys and moves a fourth. One value is small, one large, and two change their kind."""
    sizes = {"a": 1, "b": 200, "c": 127 + number % 2, f"at/{number}": 128 - number % 2}
    return {f"batch/{k}": str(number).zfill(size) for k, size in sizes.items()} | {f"batch/at/{number - 1}": None}


def check_batches(batches, time_us, node):
    """batches: (number, sent, acknowledged, revision) with times in microseconds; the last two may be None."""
    sent = [n for n, begun, _, _ in batches if begun <= time_us]
    known = [n for n, _, ended, _ in batches if ended is not None and ended < time_us]
    keys = requests.get(f"{node.url}/v1/kv?prefix=batch/", timeout=30).json()["keys"]
    found = {k["key"]: int(k["value"]) for k in keys}
    numbers = set(found.values())
    if not known and not numbers:
        return
    n = max(numbers, default=0)
    wanted = {"batch/a": n, "batch/b": n, "batch/c": n, f"batch/at/{n}": n}
    if found != wanted or any(k["value"] != changes_of_batch(n)[k["key"]] for k in keys):
        yield f"{node.id}: half a batch: {found}"
    if n not in sent or n < max(known, default=0):
        yield f"{node.id}: batch {n} is there, up to {max(known, default=0)} were acknowledged, up to {max(sent, default=0)} sent"


def check_bulk(node):
    """The keys under bulk/ come and go all at once."""
    count = count_at(node, "bulk/", status(node)["revision"])
    if count not in (0, BULK_KEYS):
        yield f"{node.id}: a part of a large delete: {count} keys are left"


def spread(first, last):
    return {first + (last - first) * i // (REVISIONS_TRIED - 1) for i in range(REVISIONS_TRIED)}


def compaction_after(revision):
    """The compaction that is sent once a batch has got this revision."""
    return max(1, (revision - REVISIONS_KEPT) // COMPACTION_STEP * COMPACTION_STEP)


def has_replaced_its_state(node):
    link = os.path.join(node.data, "state")
    return os.path.islink(link) and os.readlink(link) != "state.0"


def check_past(batches, time_us, node, has_own_past, first_floor, tally):
    """Up to the last acknowledged batch, the batches' keys are known at every revision. Nobody may write meanwhile.

    A node whose state came by an image may lack the past, but must get it from the others. `first_floor`: where the past
    began when the recording did."""
    model = Model()
    for number, _, ended, revision in batches:
        if ended is not None and ended <= time_us:
            model.note(revision, changes_of_batch(number))
    known = max(model.changes, default=0)
    oldest = max(compaction_after(known), first_floor)
    # Later revisions were made again from the log.
    opened = re.search(r"opened the history floor=(\d+) revision=(\d+)", node.log())
    floor, loaded = map(int, opened.groups()) if opened else (1, 0)
    if has_own_past and floor > oldest:
        yield f"{node.id}: the past begins at revision {floor}, but no compaction was above {oldest}"
    for revision in sorted(r for r in spread(oldest, known) | spread(oldest, max(oldest, loaded - 1)) if oldest <= r <= known):
        try:
            found = list_at(node, "batch/", revision, limit=3), count_at(node, "batch/", revision)
        except Compacted as refusal:
            yield f"{node.id}: revision {revision} is refused, but no compaction was above {oldest}: {refusal}"
            continue
        tally["answered"] += 1
        tally["from files"] += floor <= revision < loaded
        wanted = model.at(revision)
        if found != (wanted, len(wanted)):
            yield f"{node.id}: revision {revision} had {wanted}, and is listed and counted as {found}"


def launch(nodes):
    for n in nodes:
        n.launch()
    for n in nodes:
        n.wait_workers()


def write(node):
    """Every node takes part in a write, one that has lost all it had and nothing it had said too."""

    def try_it():
        answer = requests.put(f"{node.url}/v1/kv/after/{node.id}", data=b"1", timeout=30)
        return answer.status_code in (200, 201)

    wait_until(try_it, f"a write through {node.id}")


def check_replay(node, before):
    """The state is a function of the log: without the state, a log that was never cut leads to the same one."""
    if node.stop() != 0:
        return [f"{node.id} does not stop as asked"]
    if os.path.exists(os.path.join(node.data, "log", "begins")):
        return []  # it has been cut since `before`
    for path in glob.glob(os.path.join(node.data, "state*")):
        if os.path.islink(path):
            os.unlink(path)
        else:
            shutil.rmtree(path)
    launch([node])
    after = wait_until(lambda: (s := status(node)) and s["applied"] >= before["applied"] and s, "the log to be replayed")
    if after["hash"] != before["hash"]:
        return [f"{node.id}: state {before['hash']} at {before['applied']}, replayed {after['hash']} at {after['applied']}"]
    return []


def d14_nothing_acknowledged_is_lost(nodes, histories, batches, time_us, first_floor, tally):
    """Starts the nodes on what is left; the complaints, none when all is well. Counts reads of the past in `tally`."""
    found = []
    copies = [n.id for n in nodes if len(nodes) > 1 and has_replaced_its_state(n)]
    try:
        launch(nodes)
        for node in nodes:
            write(node)
        seen = wait_equal(nodes)
        for node in nodes:
            for history in histories:
                found += check_history(history, node)
            found += check_batches(batches, time_us, node)
            found += check_bulk(node)
            found += check_past(batches, time_us, node, node.id not in copies, first_floor, tally)
            node.wait_log("scrub finished: no corruption found")
        for history in histories:
            found += check_tokens(history, nodes[-1])
        if len(nodes) == 1 and seen[0]["first"] == 1:
            found += check_replay(nodes[0], seen[0])
    except (AssertionError, requests.RequestException, subprocess.TimeoutExpired) as e:
        found.append(str(e))
    return found
