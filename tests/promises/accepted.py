"""The deliberate differences from the previous release. One counts only if CHANGELOG.md has its upgrade note. A release empties them."""

import collections
import re

from documents import read

# `probe` is a part of the line that the difference would print, and `note` a part of its upgrade note.
Accepted = collections.namedtuple("Accepted", "probe note")

ACCEPTED = [
    Accepted("holdfast_window_memory_bytes", "`holdfast_window_memory_bytes` is gone"),
    Accepted("size -> bytes", "it is no longer lowered for you"),
    Accepted("import of an array whose only value is the plain number", "add `--format plain` or `--format consul`"),
    Accepted("in Consul's form, without flags", "add `--format plain` or `--format consul`"),
]


def upgrade_notes(changelog):
    """Those of its first version, one in each item."""
    version = re.split(r"(?m)^## ", changelog)[1]
    notes = re.search(r"(?ms)^### Upgrade notes$(.*?)(?=^### |\Z)", version)
    return [" ".join(note.split()) for note in re.split(r"(?m)^\* ", notes[1])[1:]] if notes else []


def with_notes(accepted=None, changelog=None):
    """{probe: its upgrade note}"""
    notes = upgrade_notes(changelog or read("CHANGELOG.md"))
    return {one.probe: note for one in accepted or ACCEPTED for note in notes if one.note in note}
