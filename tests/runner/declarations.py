"""Reads what the tests declare about themselves. docs/develop/TIERS.md "Add a test to a tier" has the forms."""

import functools
import glob
import os
import re
import tomllib

from job import ROOT

LINE = re.compile(r"^(?:#|/\*) *(tier|sanitized|thresholds|tsan|needs|minutes|cores) *:(.*?)(?:\*/)?\s*$", re.MULTILINE | re.IGNORECASE)
SMOKE = re.compile(r"^[^#\n]*pytest\.mark\.smoke\b", re.MULTILINE)


def parse(text, path):
    """The declarations by name. A reason may follow a value in parentheses."""
    found = {"needs": (), "smoke": bool(SMOKE.search(text))}
    for name, value in LINE.findall(text):
        name, words = name.lower(), value.partition("(")[0].lower().replace(",", " ").split()
        if name == "needs":
            found[name] += tuple(words)
        elif name in found or len(words) != 1:
            raise LookupError(f"{path}: `{name}:` takes one value, once")
        elif name not in ("minutes", "cores"):
            found[name] = words[0]
        elif re.fullmatch(r"\d+(\.\d+)?", words[0]):
            found[name] = float(words[0])
        else:
            raise LookupError(f"{path}: `{name}:` takes a number, not {words[0]}")
    return found


@functools.cache
def of_file(path):
    with open(os.path.join(ROOT, path), encoding="utf-8-sig") as f:
        return parse(f.read(), path)


@functools.cache
def of_programs():
    """(kind, name, fields) of each table in tests/*/jobs.toml. The fields at the top of a file count for all of its tables."""
    found = []
    for path in sorted(glob.glob("tests/*/jobs.toml", root_dir=ROOT)):
        with open(os.path.join(ROOT, path), encoding="utf-8-sig") as f:
            try:
                content = tomllib.loads(f.read())
            except tomllib.TOMLDecodeError as error:
                raise LookupError(f"{path}: {error}") from error
        shared = {name: value for name, value in content.items() if not isinstance(value, dict)}
        found += [(kind, name, shared | fields) for kind in content if kind not in shared for name, fields in content[kind].items()]
    return found
