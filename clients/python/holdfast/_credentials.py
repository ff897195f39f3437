"""The token and the certificates of a client. Their files may be replaced while it runs."""

import contextlib
import re
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Generic, TypeVar

from ._client_conf import read_text, strip
from ._settings import Settings

T = TypeVar("T")


@dataclass(frozen=True)
class Credential:
    token: str | None = field(repr=False)
    tls: ssl.SSLContext | None


class _Reloaded(Generic[T]):
    """The result of `load`, which is called again when one of the files changes."""

    def __init__(self, load: Callable[[], T], *paths: Path | None) -> None:
        self._load, self._paths = load, [path for path in paths if path]
        try:
            self._stamps, self._value = self._stamp(), load()
        except OSError as error:
            raise ValueError(f"cannot load {error.filename or ' or '.join(map(str, self._paths))}: {error.strerror}") from None

    def _stamp(self) -> list[tuple[int, int, int]]:
        return [(status.st_ino, status.st_size, status.st_ctime_ns) for status in map(Path.stat, self._paths)]

    def get(self) -> T:
        # A file that is being replaced may be missing or incomplete for a moment. A pipe can be read only once.
        with contextlib.suppress(OSError, ValueError):
            if (stamps := self._stamp()) != self._stamps and all(map(Path.is_file, self._paths)):
                self._value, self._stamps = self._load(), stamps
        return self._value


def _load_token(settings: Settings) -> str | None:
    source, text = "the token", settings.token
    if text is None and settings.token_file:
        source, text = f"the token in {settings.token_file}", read_text(settings.token_file)
    if text is not None and not re.fullmatch("[!-~]+", text := strip(text)):
        raise ValueError(f"{source} must be one word of ASCII")
    return text


def _load_tls(settings: Settings) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=settings.tls_ca)
    if settings.tls_certificate:
        # Without a password, OpenSSL would ask for one on the terminal.
        context.load_cert_chain(settings.tls_certificate, settings.tls_key, password="")
    return context


class Credentials:
    def __init__(self, settings: Settings) -> None:
        token_file = settings.token_file if settings.token is None else None
        self.may_rotate = token_file is not None
        self._token = _Reloaded(lambda: _load_token(settings), token_file)
        self._tls = None
        if any(endpoint.startswith("https:") for endpoint in settings.endpoints):
            self._tls = _Reloaded(lambda: _load_tls(settings), settings.tls_ca, settings.tls_certificate, settings.tls_key)

    def current(self) -> Credential:
        return Credential(self._token.get(), self._tls.get() if self._tls else None)
