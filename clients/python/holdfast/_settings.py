"""The settings of a client: its arguments, then holdfastctl's variables, then holdfastctl's client.conf."""

import math
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from ._client_conf import NAMES, Found, parse_duration, parse_endpoint, parse_file, split_endpoints, strip

File = str | os.PathLike[str]


@dataclass(frozen=True)
class Settings:
    endpoints: list[str]  # URLs without a path, or unix:PATH
    token: str | None = field(repr=False)
    token_file: Path | None
    tls_ca: Path | None
    tls_certificate: Path | None
    tls_key: Path | None
    timeout: float
    outage: float


def check_timeout(seconds: float) -> float:
    if not 0 < seconds < math.inf:
        raise ValueError(f"the timeout must be a positive number of seconds, not {seconds}")
    return seconds


def _files(config: File | None) -> Iterator[Path]:
    """The strongest comes first. A node's own client.conf is left out, because it would make an application an admin."""
    if config:
        yield Path(config, "client.conf") if os.path.isdir(config) else Path(config)
        return
    for folder in os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "/etc":
        if os.path.exists(path := Path(folder, "holdfast/client.conf")):
            yield path


def _inherit(config: File | None, has_endpoints: bool) -> dict[str, Found]:
    """A program that names its file ignores the variables. They may be about another cluster, and the two must not be mixed."""
    names = () if config else (*NAMES, "token")
    variables = {name: f"HOLDFAST_{name.upper()}" for name in names}
    found = {name: Found(value, variable) for name, variable in variables.items() if (value := os.environ.get(variable))}
    config = config or os.environ.get("HOLDFAST_CONFIG")
    for path in _files(config):
        try:
            found = parse_file(path) | found
        except OSError as error:
            if config or not (has_endpoints or "endpoints" in found):
                raise ValueError(f"cannot read {path}: {error.strerror}") from None
    return found


def gather(
    endpoints: str | Sequence[str] | None, config: File | None, token: str | None, timeout: float | None, outage: float,
    **files: File | None,
) -> Settings:
    found = _inherit(config, endpoints is not None)
    texts = {name: strip(setting.text) for name, setting in found.items()}
    named = {name: given or texts.get(name) for name, given in files.items()}
    paths = {name: Path(os.path.expanduser(file)).absolute() if file else None for name, file in named.items()}
    if token is None and not files["token_file"]:
        token = texts.get("token")
    origin = "endpoints"
    if endpoints is None:
        listed = found.get("endpoints", Found("127.0.0.1:8080", origin))
        endpoints, origin = listed.text, listed.origin
    words = split_endpoints(endpoints) if isinstance(endpoints, str) else endpoints
    if not words:
        raise ValueError(f"{origin}: the list of endpoints is empty")
    if not outage >= 0:
        raise ValueError(f"the outage must be a number of seconds, not {outage}")
    return Settings(
        endpoints=[parse_endpoint(word, origin, bool(paths["tls_ca"] or paths["tls_certificate"])) for word in words],
        token=token,
        timeout=check_timeout(parse_duration(found.get("timeout", Found("10s", "timeout"))) if timeout is None else timeout),
        outage=outage,
        **paths,
    )
