"""The part `steady`: rate and disk under minutes of overwrites, and how the space comes back after all keys are deleted."""

import concurrent.futures
import time

import requests
from report import cell, head, row
from shapes import FAILURES, Shape, largest_disk, memory_mib, run_requests, show_logs
from stores import Holdfast

SHAPE = Shape(3, 400_000, 1024)
SECONDS = 60
SAMPLE_SECONDS = 1
SHOW_SECONDS = 30
PARTS = ("state", "log", "window")
DISK_COLUMNS = (*(f"{part} MiB" for part in (*PARTS, "other")), "state / live", "all / live")
# The space is back when state and window have at most this share of the bytes that were live. The log has its own budget.
BACK_SHARE = 0.25
# Every version deletes this much in one request.
SLICE_KEYS = 10_000
SLICE_BYTES = 8 << 20


def live_mib(shape):
    return shape.keys * (len("bench/00000000") + shape.size) / (1 << 20)


def disk_of(store):
    """MiB of the node that has most."""
    parts = largest_disk(store)
    return {**{part: parts[part] for part in PARTS}, "other": sum(mib for part, mib in parts.items() if part not in PARTS)}


def disk_cells(disk, shape):
    return *disk.values(), disk["state"] / live_mib(shape), sum(disk.values()) / live_mib(shape)


def overwrite(store, shape, seconds):
    """The figures of one run, with the disk at its fullest."""
    samples = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(run_requests, store, shape, "put", seconds)
        while not samples or not running.done():
            concurrent.futures.wait([running], SAMPLE_SECONDS)
            samples.append(disk_of(store))
    figures = {key: running.result()[key] for key in ("rate", "p99_us", "plain_p99_us", "errors")}
    return {**figures, "memory_mib": memory_mib(store), "disk_mib": max(samples, key=lambda disk: sum(disk.values()))}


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
    """Sends no request. Appends each line to `shown`, and returns the seconds until the space was back."""
    begun, goal = time.monotonic(), BACK_SHARE * live_mib(shape)
    print(f"Waiting up to {deadline} s for state and window to fall to {cell(goal)} MiB.\n\n" + head("seconds", *DISK_COLUMNS))
    while True:
        passed, disk = time.monotonic() - begun, disk_of(store)
        back = disk["state"] + disk["window"] <= goal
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
    figures["load"] = load = store.load(shape.keys, shape.size)
    print(f"\n{shape}: {cell(live_mib(shape))} MiB of keys and values, loaded in {cell(load['seconds'])} s with {load['errors']} errors\n")
    store.settle()
    print(head("minute", "puts/s", "p99 ms", "plain p99 ms", "errors", "memory MiB", *DISK_COLUMNS))
    for number in range(1, arguments.minutes + 1):
        figures["minutes"].append(m := overwrite(store, shape, seconds))
        speed = m["rate"], m["p99_us"] / 1000, m["plain_p99_us"] / 1000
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
