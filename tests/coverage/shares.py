"""Adds up the reached lines by folder, and judges them."""

import collections
import os

PRODUCT = "common/", "ctl/", "daemon/", "launcher/", "worker/"
FILE_FLOOR = 50  # per cent; an untested file would vanish in the share of a large folder


def read_lcov(text, root):
    """Returns {C file of the product: {line: how often it ran}}."""
    counts = collections.defaultdict(collections.Counter)
    for kind, _, rest in (line.partition(":") for line in text.splitlines()):
        if kind == "SF":
            source = os.path.relpath(rest, root)
        elif kind == "DA" and source.startswith(PRODUCT) and source.endswith(".c"):
            number, count = map(int, rest.split(","))
            # A count may be a difference of counters. Beside a fork() it can be negative, and wraps around.
            counts[source][number] += count if count < 1 << 63 else 0
    return counts


def folder_of(source):
    """The worker's folders count singly, and so does each API."""
    depth = 3 if source.startswith("worker/api/") else 2 if source.startswith("worker/") else 1
    return "/".join(source.split("/")[:-1][:depth])


def share(counts):
    return 100 * sum(count > 0 for count in counts) / len(counts)


def judge(counts, floors):
    """Returns the lines of a table, and the complaints."""
    folders, complaints = collections.defaultdict(list), []
    for source, lines in sorted(counts.items()):
        folders[folder_of(source)] += lines.values()
        if share(lines.values()) < FILE_FLOOR:
            complaints.append(f"{source}: {share(lines.values()):.0f} % are reached, and each file needs {FILE_FLOOR} %")
    for folder in sorted({*folders, *floors}):
        if folder not in floors:
            complaints.append(f"{folder}: it has no floor in tests/coverage/floors.py")
        elif folder not in folders:
            complaints.append(f"{folder}: it has a floor, but no line was counted")
        elif share(folders[folder]) < floors[folder]:
            complaints.append(f"{folder}: {share(folders[folder]):.2f} % are reached, and its floor is {floors[folder]} %")
    rows = [*sorted(folders.items()), ("all", [count for lines in folders.values() for count in lines])]
    table = [f"{name:24}{len(lines):8}{lines.count(0):11}{share(lines):10.1f} %{floors.get(name, ''):7}" for name, lines in rows if lines]
    return [f"{'folder':24}{'lines':>8}{'unreached':>11}{'reached':>12}{'floor':>7}", *table], complaints
