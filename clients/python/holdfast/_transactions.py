"""The parts of a transaction, and its result."""

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Literal

from ._encoding import Data, Json, duration, to_field, without_none
from ._errors import CompactedError
from ._leases import BaseLease, lease_id
from ._records import Entry, parse_entry

_FIELDS = {"revision": "modify", "create_revision": "create", "version": "version", "lease": "lease", "value": "value"}


@dataclass(frozen=True)
class Compare:
    """A condition, such as Compare("door", "value", "=", "open"). The numbers of a missing key are 0, and its value matches nothing."""

    key: Data
    field: Literal["value", "revision", "create_revision", "version", "lease"]
    operator: Literal["=", "!=", "<", ">"]
    operand: Data | int


@dataclass(frozen=True)
class Put:
    """A step that writes a key."""

    key: Data
    value: Data
    _: KW_ONLY
    ttl: float | None = None
    lease: BaseLease | int | None = None
    flags: int = 0
    content_type: str | None = None


@dataclass(frozen=True)
class Delete:
    """A step that deletes a key."""

    key: Data


@dataclass(frozen=True)
class Get:
    """A step that reads a key, as the earlier steps have left it."""

    key: Data


@dataclass(frozen=True, kw_only=True)
class TxnResult:
    """`succeeded` says whether all compares held. `entries` has one item for each Get that ran."""

    succeeded: bool
    revision: int
    entries: list[Entry | None]


Step = Put | Delete | Get


def put_options(put: Put) -> Json:
    """The options that are the same in a step and in the query of a single put."""
    ttl = None if put.ttl is None else duration(put.ttl)
    return without_none({"ttl": ttl, "lease": lease_id(put.lease), "flags": str(put.flags) if put.flags else None})


def _encode_compare(compare: Compare) -> Json:
    field, operand = _FIELDS.get(compare.field), compare.operand
    if field is None:
        raise ValueError(f"cannot compare {compare.field!r}; the fields are {', '.join(_FIELDS)}")
    if (field == "value") == isinstance(operand, int):
        raise TypeError(f"cannot compare the {compare.field} of a key with {type(operand).__name__}")
    if not isinstance(operand, int):
        return to_field("key", compare.key) | {"value64": {compare.operator: to_field("value", operand)["value64"]}}
    return to_field("key", compare.key) | {field: {compare.operator: str(operand) if field == "lease" else operand}}


def _encode_step(step: Step) -> Json:
    if isinstance(step, Put):
        options = put_options(step) | without_none({"content_type": step.content_type})
        return {"put": to_field("key", step.key) | to_field("value", step.value) | options}
    if isinstance(step, (Delete, Get)):
        return {"delete" if isinstance(step, Delete) else "get": to_field("key", step.key)}
    raise TypeError(f"a step must be a Put, Delete or Get, not {type(step).__name__}")


def encode_txn(compares: Sequence[Compare], then: Sequence[Step], otherwise: Sequence[Step]) -> Json:
    return {"if": [*map(_encode_compare, compares)], "then": [*map(_encode_step, then)], "else": [*map(_encode_step, otherwise)]}


def parse_txn(answer: Json) -> TxnResult:
    if any(result.get("compacted") for result in answer["results"]):
        raise CompactedError("an earlier attempt ran the transaction, but the values that it read are compacted", "compacted", "unknown")
    entries = [parse_entry(result) if result["found"] else None for result in answer["results"] if "found" in result]
    return TxnResult(succeeded=answer["succeeded"], revision=answer["revision"], entries=entries)
