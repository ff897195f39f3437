"""Turns the results of tests/bench/compare into Markdown."""

COLUMNS = {
    "rate": "requests/s",
    "p50_us": "p50 us",
    "p99_us": "p99 us",
    "cpu_us": "CPU us",
    "wakeups": "wake-ups",
    "memory_mib": "MiB",
    "device_bytes": "device bytes",
    "errors": "errors",
}

# The text, the case, the figure, and which of etcd's two interfaces is the better one.
SUMMARY = (
    ("durable puts a second, 64 connections", "put 64", "rate", max),
    ("durable puts a second, 256 connections", "put 256", "rate", max),
    ("linearizable gets a second, 64 connections", "get 64", "rate", max),
    ("median put at 1 connection, us", "put 1", "p50_us", min),
    ("median get at 1 connection, us", "get 1", "p50_us", min),
    ("p99 of puts at 64 connections, us", "put 64", "p99_us", min),
    ("CPU for a put at 64 connections, all nodes, us", "put 64", "cpu_us", min),
    ("bytes to a node's device for each byte put", "put 64", "device_bytes", min),
)


def cell(value):
    if isinstance(value, str):
        return value
    return f"{value:,.0f}" if value >= 100 else f"{round(value, 2):.3g}"


def row(*cells):
    return "| " + " | ".join(map(cell, cells)) + " |"


def head(*cells):
    return row(*cells) + "\n" + row(*["---"] * len(cells))


def case_rows(case, stores):
    return "\n".join(row(case, name, *(figures[c] for c in COLUMNS)) for name, figures in stores.items())


def summary(results):
    lines = [head("", "Holdfast", results["etcd"], "ratio")]
    for text, case, figure, better in SUMMARY:
        stores = results["cases"].get(case, {})
        if any(name.startswith("etcd") for name in stores):
            ours = stores["holdfast"][figure]
            theirs = better(f[figure] for name, f in stores.items() if name.startswith("etcd"))
            lines.append(row(text, ours, theirs, ours / theirs if theirs else ""))
    return "\n".join(lines) if lines[1:] else ""


def threads(results):
    """Processor time and wake-ups for one put, by kind of thread."""
    runs = {f"{case}, {name}": f for case in ("put 1", "put 64") for name, f in results["cases"].get(case, {}).items() if not name.startswith("etcd")}
    kinds = sorted({key.split("/")[1] for f in runs.values() for key in f if "/" in key})
    lines = [head("CPU us / wake-ups", *runs)]
    for kind in kinds:
        lines.append(row(kind, *(" / ".join(cell(f.get(f"{cost}/{kind}", 0)) for cost in ("cpu_us", "wakeups")) for f in runs.values())))
    return "\n".join(lines) if lines[1:] else ""


def report(results):
    floors = "\n".join([head("floor", "")] + [row(*item) for item in results["floors"].items()]) if results["floors"] else ""
    origin = "Commit {commit}, {etcd}, {cores} cores, `{command}`".format(**results)
    return "\n\n".join(filter(None, [origin, floors, threads(results), summary(results)]))
