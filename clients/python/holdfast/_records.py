"""The results of reads and watches."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from urllib.parse import unquote

from ._encoding import Data, Json, from_field, to_key

_UNTYPED = "application/octet-stream"  # a plain read names it for a value that has no content type


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """A key with its value. `revision`, `time` and `by` describe its last change. Lists do not report `content_type`."""

    key: str
    value: bytes
    revision: int
    create_revision: int
    version: int
    lease: int | None
    flags: int
    content_type: str | None
    time: datetime | None
    by: str | None
    by_issuer: str | None

    @property
    def text(self) -> str:
        return self.value.decode()


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A put, or a deletion if `entry` is None."""

    key: str
    revision: int
    entry: Entry | None
    time: datetime | None
    by: str | None
    by_issuer: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Batch:
    """All changes of one revision. If `reset` is true, forget the earlier ones: `changes` then has every key that exists."""

    revision: int
    changes: list[Change]
    reset: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Leader:
    """The holder of a lock, or the winner of an election."""

    token: int
    value: bytes

    @property
    def text(self) -> str:
        return self.value.decode()


def _parse_time(record: Json) -> datetime | None:
    return datetime.fromisoformat(record["time"]) if record.get("time") else None


def parse_entry(record: Json) -> Entry:
    return Entry(
        key=to_key(from_field(record, "key")),
        value=from_field(record, "value"),
        revision=int(record["modify"]),
        create_revision=int(record["create"]),
        version=int(record["version"]),
        lease=int(record.get("lease") or 0) or None,
        flags=int(record.get("flags") or 0),
        content_type=None if record.get("content_type") == _UNTYPED else record.get("content_type"),
        time=_parse_time(record),
        by=record.get("by"),
        by_issuer=record.get("by_issuer"),
    )


def parse_value(key: Data, value: bytes, headers: Mapping[str, str]) -> Entry:
    """A read of one key has the value in its body, and the other fields in headers."""
    record: Json = {"key": key, "value": value, "modify": headers["ETag"].strip('W/"'), "content_type": headers.get("Content-Type")}
    for name in "version", "lease", "flags", "time", "by", "by_issuer":
        record[name] = unquote(headers.get(f"Holdfast-{name.replace('_', '-')}", "")) or None
    return parse_entry(record | {"create": headers["Holdfast-Create-Revision"]})


def parse_change(record: Json) -> Change:
    """Takes an event of a watch, a version in a history, or a record in a list."""
    return Change(
        key=to_key(from_field(record, "key")),
        revision=record.get("modify") or record["revision"],
        entry=parse_entry(record) if record.get("version") else None,
        time=_parse_time(record),
        by=record.get("by"),
        by_issuer=record.get("by_issuer"),
    )


def parse_leader(record: Json) -> Leader | None:
    """Takes the state of a lock, or an event of its watch."""
    is_held = record.get("held") or record.get("type") == "held"
    return Leader(token=record["token"], value=from_field(record, "value")) if is_held else None
