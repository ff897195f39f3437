"""The errors of a call, and which of them stands for each code of the HTTP API."""

from typing import Literal

Applied = Literal["no", "unknown"]


class HoldfastError(Exception):
    """A call has failed. `code` names the cause. `applied` is "unknown" if a write may have taken effect, or may still do so."""

    def __init__(self, message: str, code: str = "", applied: Applied = "no") -> None:
        super().__init__(message)
        self.code = code
        self.applied = applied

    def __str__(self) -> str:
        return super().__str__() + (" (the write may have been applied)" if self.applied == "unknown" else "")


class UnavailableError(HoldfastError):
    """No node served the call in time, or the token file awaits its renewal."""


class ConflictError(HoldfastError):
    """The key is not at the revision that the write requires."""


class LostError(HoldfastError):
    """The lease or lock is no longer yours."""


class LockHeldError(HoldfastError):
    """Somebody else still held the lock when the wait was over."""


class CompactedError(HoldfastError):
    """The revision is no longer retained, or the cluster has been replaced."""


class AccessError(HoldfastError):
    """The credentials are invalid, or lack a permission."""


class ClosedError(HoldfastError):
    """The client was closed before or during the call."""

    def __init__(self, message: str = "the client is closed", code: str = "closed", applied: Applied = "no") -> None:
        super().__init__(message, code, applied)


_BY_CODE = {
    "condition": ConflictError,
    "fence": LostError,
    "no_lease": LostError,
    "not_holder": LostError,
    "held": LockHeldError,
    "compacted": CompactedError,
    "other_cluster": CompactedError,
}


def refusal(status: int, code: str, message: str, applied: Applied) -> HoldfastError:
    kind = AccessError if status in (401, 403) else _BY_CODE.get(code, HoldfastError)
    return kind(message, code, applied)
