"""The reference pages of the site, as Markdown.

Options, flags and commands come from the manual pages, which `make generate` makes from their tables. Metrics come from theirs.
"""

import re
import shlex
from pathlib import Path

GLYPHS = {r"\-": "-", r"\e": "\\", r"\(aq": "'", r"\(ti": "~", r"\fI": ""}
FONT_MACROS = ("B", "I", "BI", "BR", "IR", "RB", "RI")
LAYOUT_MACROS = ("TH", "nh", "ad", '\\"')


def plain(roff: str) -> str:
    return re.sub(r"\\(?:\(..|f.|.)", lambda escape: GLYPHS[escape[0]], roff)


def escaped(text: str) -> str:
    """Text in which Markdown finds no markup."""
    return re.sub(r"([\\`*_\[\]#])", r"\\\1", text).replace("<", "&lt;")


def text_of(line: str) -> str:
    """What a line of text, or a line with a font macro, prints."""
    if not line.startswith("."):
        return plain(line)
    macro, _, rest = line[1:].partition(" ")
    if macro not in FONT_MACROS:
        raise ValueError(f"tools/site/reference.py does not know the macro in this line: {line}")
    words = shlex.shlex(rest, posix=True)
    words.whitespace_split, words.quotes, words.escape, words.commenters = True, '"', "", ""
    return plain((" " if len(macro) == 1 else "").join(words))


def item_head(part: str, name: str) -> str:
    """The search leads to headings. So each option gets one, except those that many commands repeat."""
    if not part:
        return f"\n\n### `{name}`\n\n"
    return f"\n\n#### `{part} {name}`\n\n" if part.startswith("[") else f"\n\n**`{name}`**: "


def from_manual_page(path: Path, title: str) -> str:
    pieces = [f"# {title}\n\nThis page is also installed as `man {path.stem}`.\n"]
    lines = iter(path.read_text(encoding="utf-8").splitlines())
    part = ""  # a section of the configuration file, or a command
    for line in lines:
        macro, _, rest = line[1:].partition(" ") if line.startswith(".") else ("", "", "")
        if macro == "SH":
            part = ""
            pieces.append(f"\n\n## {plain(rest).strip(chr(34)).capitalize()}\n\n")
        elif macro == "SS":
            part = plain(rest)
            pieces.append(f"\n\n### `{part}`\n\n")
        elif macro == "TP":
            pieces.append(item_head(part, text_of(next(lines))))
        elif macro == "TQ":
            pieces[-1] = f"{pieces[-1].rstrip()}, `{text_of(next(lines))}`\n\n"
        elif macro in ("PP", "br"):
            pieces.append("\n\n")
        elif macro == "nf":
            pieces.append("\n\n```text\n" + "".join(text_of(code) + "\n" for code in iter(lines.__next__, ".fi")) + "```\n\n")
        elif macro not in LAYOUT_MACROS:
            pieces.append(escaped(text_of(line)) + "\n")
    return "".join(pieces)


def from_metric_tables(paths: list[Path], title: str) -> str:
    metrics = {}
    for path in paths:
        table = path.read_text(encoding="utf-8")
        rows = re.findall(r'^METRIC\((\w+),\s*(\w+),\s*(\w+),\s*\w+,\s*"(.*)"\)$', table, re.MULTILINE)
        if len(rows) != table.count("\nMETRIC("):
            raise ValueError(f"{path} has a row that tools/site/reference.py cannot read")
        for name, kind, labels, meaning in rows:
            # A reading is a counter that the kernel keeps.
            kind = "Counter" if kind == "reading" else kind.title()
            metrics[name if labels == "PROCESS" else f"holdfast_{name}"] = f"{kind}. {escaped(meaning)}"
    head = f"# {title}\n\nA node serves these metrics at `/metrics`. [Monitoring](../operate/MONITORING.md) says which ones to watch.\n\n"
    return head + "".join(f"## `{name}`\n\n{text}\n\n" for name, text in sorted(metrics.items()))
