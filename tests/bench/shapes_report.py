"""Turns the results of the part `shapes` into the tables of docs/operate/SPEED.md."""

import collections

from report import figure, head, lead, lead_cell, row

# The divisor gives the unit. More is better for a figure without one.
Figure = collections.namedtuple("Figure", "title unit divisor")
FIGURES = {
    "put_rate": Figure("puts/s", "", 1),
    "get_rate": Figure("gets/s", "", 1),
    "page_rate": Figure("pages/s", "", 1),
    "put_cpu_us": Figure("CPU per put", "µs", 1),
    "get_cpu_us": Figure("CPU per get", "µs", 1),
    "put_p50_us": Figure("median put latency", "ms", 1000),
    "put_p99_us": Figure("p99 put latency", "ms", 1000),
    "get_p50_us": Figure("median get latency", "ms", 1000),
    "get_p99_us": Figure("p99 get latency", "ms", 1000),
    "load_s": Figure("load", "s", 1),
    "memory_mib": Figure("memory", "MiB", 1),
    "loaded_mib": Figure("disk after the load, without reserve", "MiB", 1),
    "disk_mib": Figure("disk", "MiB", 1),
    "restart_s": Figure("restart", "s", 1),
}
# They add up to the disk. The faster store has written more history, so they get no lead.
DISK_PARTS = {"live_mib": "live data", "history_mib": "history", "logs_mib": "logs", "reserve_mib": "reserve"}
SHAPE = "nodes, keys x bytes"
LEGEND = """\
* **Puts/s and gets/s** are those of 64 callers with random keys. Puts are durable, and gets are linearizable.
* **A page** has 500 keys with their values, from a random place. Four callers read them.
* **CPU time** is that of all nodes, while the 64 callers run.
* **Latency** is taken at a fixed rate that both stores hold: {rates}.
  It counts from when the request was due. One request in a hundred waits longer than the p99.
* **The load** writes every key once, by Txns of 100 keys or 1 MiB from eight callers.
* **Memory** is the anonymous resident memory of the largest node, with all its processes.
* **Disk** is the largest data directory after the puts, with log and reserve. After the load, both stores have had the same writes.
* **A restart** lasts from `kill -9` of all nodes, right after the puts of 64 callers, to the first linearizable read."""


def progress(figures):
    known = ((FIGURES[key], value) for key, value in figures.items() if key in FIGURES)
    return ", ".join(f"{f.title} {figure(value / f.divisor)} {f.unit}".strip() for f, value in known)


def own_figures(shapes, name):
    measured = {shape: stores[name] for shape, stores in shapes.items() if name in stores}
    lines = [f"The figures of {name}:\n", head(SHAPE, *measured)]
    for key, f in FIGURES.items():
        lines.append(row(f"{f.title}, {f.unit}" if f.unit else f.title, *(figure(its[key] / f.divisor) for its in measured.values())))
    lines += [row(f"disk: {title}, MiB", *(figure(its[key]) for its in measured.values())) for key, title in DISK_PARTS.items()]
    return "\n".join(lines)


def leads_over(shapes, name):
    pairs = {shape: (stores["holdfast"], stores[name]) for shape, stores in shapes.items() if {"holdfast", name} <= set(stores)}
    lines = [f"How many times better Holdfast did than {name}. Below 1, in bold, it did worse.\n", head(SHAPE, *pairs)]
    for key, f in FIGURES.items():
        lines.append(row(f.title, *(lead_cell(lead(ours[key], theirs[key], not f.unit)) for ours, theirs in pairs.values())))
    return "\n".join(lines)


def rates_in_words(shapes):
    rates = {shape: its["fixed_rate"] for shape, stores in shapes.items() for its in stores.values()}
    usual = max(rates.values())
    return f"{usual:,} puts and {usual:,} gets a second" + "".join(f", but {n:,} for {shape}" for shape, n in rates.items() if n != usual)


def report(shapes):
    names = list(dict.fromkeys(name for stores in shapes.values() for name in stores))
    if not names:
        return ""
    leads = [leads_over(shapes, name) for name in names if name != "holdfast"]
    return "\n\n".join([*leads, LEGEND.format(rates=rates_in_words(shapes)), *(own_figures(shapes, name) for name in names)])
