"""The part `steady`: rate and disk under minutes of overwrites, and how the space comes back after all keys are deleted."""

import concurrent.futures
import re
import time

import requests
from report import cell, head, row
from shapes import CONNECTIONS, FAILURES, Shape, memory_mib, show_logs
from stores import Case, Holdfast
from usage import disk_mib

SHAPE = Shape(3, 400_000, 1024)
SECONDS = 60
SAMPLE_SECONDS = 1
SHOW_SECONDS = 30
# "state" is the B-tree, and "log" is Raft's and Berkeley DB's. "window" includes the value files that only past revisions need.
PARTS = ("values", "state", "log", "window")
DISK_COLUMNS = (*(f"{part} MiB" for part in (*PARTS, "other")), "values and state / live")
# The space is back when values and window have at most this share of the bytes that were live. The logs have their own budgets,
# and the B-tree keeps its pages for new keys.
BACK_SHARE = 0.1
# Every version deletes this much in one request.
SLICE_KEYS = 10_000
SLICE_BYTES = 8 << 20


def live_mib(shape):
    return shape.keys * (len("bench/00000000") + shape.size) / (1 << 20)


def disk_of(store):
    """MiB of the leader."""
    node = store.leader()
    parts = disk_mib(store.data(node))
    retired = re.search(r"^holdfast_window_disk_bytes (\S+)", requests.get(node.url + "/metrics", timeout=SECONDS).text, re.M)
    past = min(parts["values"], float(retired[1]) / (1 << 20))
    parts.update(values=-past, window=past)
    return {**{part: parts[part] for part in PARTS}, "other": sum(mib for part, mib in parts.items() if part not in PARTS)}


def disk_cells(disk, shape):
    return *disk.values(), (disk["values"] + disk["state"]) / live_mib(shape)


def overwrite(store, shape, seconds):
    """The figures of one run, with the disk at its fullest."""
    samples = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(store.measure, store.by_wrk, Case("put", CONNECTIONS, keys=shape.keys, size=shape.size), seconds)
        while not samples or not running.done():
            concurrent.futures.wait([running], SAMPLE_SECONDS)
            samples.append(disk_of(store))
    figures = {key: running.result()[key] for key in ("rate", "p99_us", "errors")}
    return {**figures, "memory_mib": memory_mib(store), "disk_mib": max(samples, key=lambda disk: disk["values"] + disk["state"])}


def delete_all(store, shape, seconds):
    """In one request if the store takes it, else in slices. Returns the seconds, and the number of answers by status."""
    begun, query, answers = time.monotonic(), {"prefix": "bench/"}, {}
    while time.monotonic() - begun < seconds:
        answer = requests.delete(store.leader().url + "/v1/kv", params=query, timeout=seconds)
        answers[answer.status_code] = answers.get(answer.status_code, 0) + 1
        if answer.status_code == 413:
            query["limit"] = min(SLICE_KEYS, SLICE_BYTES // shape.size)
        if not answer.ok:
            print(f"a deletion was answered {answer.status_code}: {answer.text.strip()}")
            time.sleep(SAMPLE_SECONDS)
        elif not answer.json().get("more"):
            return {"seconds": time.monotonic() - begun, "answers": answers}
    raise AssertionError(f"the keys were not deleted in {seconds} s")


def watch_space(store, shape, deadline, shown):
    """Sends no write. Appends each line to `shown`, and returns the seconds until the space was back."""
    begun, goal = time.monotonic(), BACK_SHARE * live_mib(shape)
    print(f"Waiting up to {deadline} s for values and window to fall to {cell(goal)} MiB.\n\n" + head("seconds", *DISK_COLUMNS))
    while True:
        passed, disk = time.monotonic() - begun, disk_of(store)
        back = disk["values"] + disk["window"] <= goal
        if back or passed >= deadline or passed >= len(shown) * SHOW_SECONDS:
            shown.append({"seconds": passed, "disk_mib": disk})
            print(row(round(passed), *disk_cells(disk, shape)))
        if back:
            return passed
        if passed >= deadline:
            raise AssertionError(f"the space did not come back in {deadline} s")
        time.sleep(SAMPLE_SECONDS)


def measure(store, shape, arguments, figures, save):
    seconds = arguments.seconds or SECONDS
    figures["load_s"] = store.load(shape.keys, shape.size)
    print(f"\n{shape}: {cell(live_mib(shape))} MiB of keys and values, loaded in {cell(figures['load_s'])} s\n")
    store.settle()
    print(head("minute", "puts/s", "p99 ms", "errors", "memory MiB", *DISK_COLUMNS))
    for number in range(1, arguments.minutes + 1):
        figures["minutes"].append(m := overwrite(store, shape, seconds))
        speed = m["rate"], m["p99_us"] / 1000
        print(row(number * seconds / 60, *speed, m["errors"], m["memory_mib"], *disk_cells(m["disk_mib"], shape)))
        save()
    print()
    figures["deletion"] = deletion = delete_all(store, shape, arguments.deadline)
    answers = ", ".join(f"{count} x {status}" for status, count in deletion["answers"].items())
    print(f"Deleted all keys in {cell(deletion['seconds'])} s; the answers were {answers}.")
    figures["back_s"] = watch_space(store, shape, arguments.deadline, figures["after"])
    print(f"\nThe space was back after {figures['back_s']:.0f} s.")


def run(arguments, results, save):
    """Fills results["steady"][shape], and calls save() after each minute."""
    for shape in arguments.shape or [SHAPE]:
        figures = results["steady"][str(shape)] = {"live_mib": live_mib(shape), "minutes": [], "after": []}
        with Holdfast(count=shape.nodes, **dict(arguments.option)) as store:
            try:
                if arguments.pin:
                    store.pin()
                measure(store, shape, arguments, figures, save)
            except FAILURES as error:
                show_logs(store)
                results["failures"].append(f"steady, {shape}: {error}")
