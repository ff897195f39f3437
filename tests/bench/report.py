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


def cell(value):
    if isinstance(value, str):
        return value
    return f"{value:,.0f}" if value >= 100 else f"{round(value, 2):.3g}"


def figure(value):
    """Two significant digits, because no measurement here repeats more closely."""
    if not value:
        return "" if value is None else "0"
    rounded = float(f"{value:.2g}")
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:#.2g}"


def lead(ours, theirs, more_is_better):
    """How many times better the first figure is; None if that cannot be said."""
    if not ours or not theirs:
        return None
    return ours / theirs if more_is_better else theirs / ours


def lead_cell(times):
    text = figure(times)
    return f"**{text}**" if text.startswith("0") else text


def row(*cells):
    return "| " + " | ".join(map(cell, cells)) + " |"


def head(*cells):
    return row(*cells) + "\n" + row(*["---"] * len(cells))


def case_rows(case, stores):
    return "\n".join(row(case, name, *(figures[c] for c in COLUMNS)) for name, figures in stores.items())


def leads_table(title, rival, titles, ours, theirs):
    """A row for each figure that `titles` names. More is better for a rate."""
    lines = [head(title, "Holdfast", rival, "how many times better")]
    for key, text in titles.items():
        lines.append(row(text, figure(ours[key]), figure(theirs.get(key)), lead_cell(lead(ours[key], theirs.get(key), key.endswith("_rate")))))
    return "\n".join(lines)


def threads(results):
    """Processor time and wake-ups for one put, by kind of thread."""
    runs = {f"{case}, {name}": f for case in ("put 1", "put 64") for name, f in results["cases"].get(case, {}).items()}
    kinds = sorted({key.split("/")[1] for f in runs.values() for key in f if "/" in key})
    lines = [head("CPU us / wake-ups", *runs)]
    for kind in kinds:
        lines.append(row(kind, *(" / ".join(cell(f.get(f"{cost}/{kind}", 0)) for cost in ("cpu_us", "wakeups")) for f in runs.values())))
    return "\n".join(lines) if lines[1:] else ""


def report(results):
    floors = "\n".join([head("floor", "")] + [row(*item) for item in results["floors"].items()]) if results["floors"] else ""
    origin = "Commit {commit}, {etcd}, {cores} cores, `{command}`".format(**results)
    return "\n\n".join(filter(None, [origin, floors, threads(results)]))
