"""Turns the results of the part `shapes` into Markdown."""

from report import cell, head, row

# The figure: its name, its unit, and the divisor for that unit.
FIGURES = {
    "put_rate": ("puts/s", "", 1),
    "put_p99_us": ("p99 put", "ms", 1000),
    "get_rate": ("gets/s", "", 1),
    "get_p99_us": ("p99 get", "ms", 1000),
    "load_s": ("time to load", "s", 1),
    "memory_mib": ("memory", "MiB", 1),
    "disk_mib": ("disk", "MiB", 1),
    "restart_s": ("restart", "s", 1),
    "page_rate": ("pages/s", "", 1),
    "put_plain_p99_us": ("plain p99 put", "ms", 1000),
    "get_plain_p99_us": ("plain p99 get", "ms", 1000),
}
SHAPE = "nodes, keys x bytes"
PLAIN = "wrk's p99 also counts the requests that a stall kept it from sending; etcdload's does not. The plain p99 omits them for both."


def errors_of(figures):
    return ", ".join(f"{count:,.0f} {key.removesuffix('_errors')}" for key, count in figures.items() if key.endswith("_errors") and count)


def progress(figures):
    said = [f"{name} {cell(figures[key] / divisor)} {unit}".strip() for key, (name, unit, divisor) in FIGURES.items() if key in figures]
    return ", ".join(said) + (f"; ERRORS: {errors}" if (errors := errors_of(figures)) else "")


def absolute(shapes):
    lines = [head(SHAPE, "store", *(f"{name}, {unit}" if unit else name for name, unit, _ in FIGURES.values()), "rounds", "errors")]
    for shape, stores in shapes.items():
        for name, figures in stores.items():
            values = (figures[key] / divisor for key, (_, _, divisor) in FIGURES.items())
            lines.append(row(shape, name + " (reused)" * ("reused" in figures), *values, len(figures["rounds"]), errors_of(figures) or "0"))
    return "\n".join(lines)


def ratio_cell(ratio):
    return "" if ratio is None else f"{ratio:,.0f}" if ratio >= 100 else f"{ratio:.3g}" if ratio >= 1 else f"{ratio:.2g}"


def range_cell(ratios):
    known = [ratio for ratio in ratios if ratio is not None]
    return f"{ratio_cell(min(known))} to {ratio_cell(max(known))}" if known else ""


def ratios_of(shapes, ours, theirs):
    lines, rows = [head(SHAPE, *(name for name, _, _ in FIGURES.values()))], []
    for shape, stores in shapes.items():
        if ours in stores and theirs in stores:
            rows.append([stores[ours][key] / stores[theirs][key] if stores[theirs][key] else None for key in FIGURES])
            remark = " (with errors)" if errors_of(stores[ours]) or errors_of(stores[theirs]) else ""
            lines.append(row(shape + remark, *map(ratio_cell, rows[-1])))
    if len(rows) > 1:
        lines.append(row("range", *map(range_cell, zip(*rows))))
    return f"{ours} / {theirs}:\n\n" + "\n".join(lines) if rows else ""


def report(shapes):
    if not shapes:
        return ""
    bases = sorted({name for stores in shapes.values() for name in stores} - {"holdfast", "etcd"})
    pairs = [pair for base in bases for pair in ((base, "etcd"), ("holdfast", base))] + [("holdfast", "etcd")]
    origins = sorted({figures["reused"] for stores in shapes.values() for figures in stores.values() if "reused" in figures})
    reused = [f"The reused figures of etcd were not measured in this run. They come from {origin}." for origin in origins]
    return "\n\n".join(filter(None, [absolute(shapes), PLAIN, *(ratios_of(shapes, *pair) for pair in pairs), *reused]))
