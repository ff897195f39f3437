"""How keys, values and durations are written in requests, and read from responses."""

import base64
import math
import urllib.parse
from typing import Any

Data = str | bytes
Json = dict[str, Any]


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode("utf-8", "surrogateescape")
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"keys and values must be str or bytes, not {type(data).__name__}")


def to_key(data: Data) -> str:
    """Bytes that are not UTF-8 become lone surrogates, as in file names, so that to_bytes() restores them."""
    return to_bytes(data).decode("utf-8", "surrogateescape")


def quote(data: Data) -> str:
    """Dots and slashes are encoded too, so that no proxy takes a key for a relative path."""
    return urllib.parse.quote(to_bytes(data), safe="").replace(".", "%2E")


def path(route: str, name: Data) -> str:
    if not to_bytes(name):
        raise ValueError("a key or the name of a lock cannot be empty")
    return f"/v1/{route}/{quote(name)}"


def duration(seconds: float) -> str:
    if not 0 <= seconds < math.inf:
        raise ValueError(f"{seconds} is not a valid number of seconds")
    return f"{math.ceil(seconds * 1000)}ms"


def to_field(name: str, data: Data) -> Json:
    return {f"{name}64": base64.b64encode(to_bytes(data)).decode()}


def from_field(record: Json, name: str) -> bytes:
    """A node sends base64 only for data that is not UTF-8. A missing field is empty."""
    return base64.b64decode(record[f"{name}64"]) if f"{name}64" in record else to_bytes(record.get(name) or "")


def without_none(fields: Json) -> Json:
    return {name: value for name, value in fields.items() if value is not None}
