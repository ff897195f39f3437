"""The Python client of Holdfast, a replicated key-value store.

    with holdfast.Client() as db:
        db.put("app/color", "blue")

Use only the names that this module exports. The other modules are private.
"""

from ._async_client import AsyncClient, AsyncLease, AsyncLock, AsyncMirror
from ._blocking_client import Client, Lease, Lock, Mirror
from ._errors import AccessError, ClosedError, CompactedError, ConflictError, HoldfastError, LockHeldError, LostError, UnavailableError
from ._records import Batch, Change, Entry, Leader
from ._transactions import Compare, Delete, Get, Put, TxnResult

__all__ = [
    "AsyncClient", "AsyncLease", "AsyncLock", "AsyncMirror",
    "Client", "Lease", "Lock", "Mirror",
    "Batch", "Change", "Entry", "Leader",
    "Compare", "Delete", "Get", "Put", "TxnResult",
    "AccessError", "ClosedError", "CompactedError", "ConflictError", "HoldfastError", "LockHeldError", "LostError", "UnavailableError",
]
