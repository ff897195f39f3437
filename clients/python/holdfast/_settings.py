"""The settings of a client: its arguments, then holdfastctl's variables, then holdfastctl's client.conf."""

import math
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

File = str | os.PathLike[str]

_NAMES = "endpoints", "token_file", "tls_ca", "tls_certificate", "tls_key", "timeout"
_SECONDS = {"ms": 0.001, "msec": 0.001, "millisecond": 0.001, "s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60}
_SECONDS |= {"h": 3600, "hr": 3600, "hour": 3600, "d": 86400, "day": 86400}
_AMOUNT = r"(\d+(?:\.\d+)?) *([a-z]+) *"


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


def read_text(path: Path) -> str:
    """Editors on Windows add a byte order mark, and PowerShell writes UTF-16."""
    raw = path.read_bytes()
    return raw.decode("utf-16" if raw[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "surrogateescape")


def check_timeout(seconds: float) -> float:
    if not 0 < seconds < math.inf:
        raise ValueError(f"the timeout must be a positive number of seconds, not {seconds}")
    return seconds


def _parse_duration(text: str) -> float:
    amounts = [(float(number), _SECONDS.get(unit) or _SECONDS.get(unit.removesuffix("s"))) for number, unit in re.findall(_AMOUNT, text)]
    if not re.fullmatch(f"({_AMOUNT})+", text) or not all(unit for _, unit in amounts):
        raise ValueError(f'the timeout "{text}" is not a duration such as 10s or 500ms')
    return sum(number * (unit or 0) for number, unit in amounts)


def _parse_endpoint(text: str, secure: bool) -> str:
    if re.fullmatch("unix:.+", text):
        return text
    match = re.fullmatch(r"(https?://)?((?:[\w.-]+|\[[\w:.%]+\])(?::(\d+))?)/?", text, re.IGNORECASE)
    if not match or not (match[1] or match[3]) or int(match[3] or 0) > 65535:
        raise ValueError(f'the endpoint "{text}" is not HOST:PORT, https://HOST:PORT or unix:PATH')
    return (match[1] or ("https://" if secure else "http://")).lower() + match[2]


def _parse_value(text: str) -> str:
    if quoted := re.fullmatch(r"""(["'])((?:(?!\1).|\1\1)*)\1\s*(?:[#;].*)?""", text):
        return quoted[2].replace(quoted[1] * 2, quoted[1])
    return re.split(r"(?:^|\s)(?:;|#(?:\s|$))", text)[0].strip()


def _parse_file(path: Path) -> dict[str, str]:
    found: dict[str, str] = {}
    name = ""
    for number, line in enumerate(read_text(path).splitlines(), 1):
        if line.strip()[:1] in ("", "#", ";"):
            continue
        if line[0].isspace() and found.get(name, "").endswith(",") and "=" not in line:
            found[name] += _parse_value(line.strip())
        elif match := re.fullmatch(r"([\w-]+)\s*[=:]\s*(.*)", line.strip()):
            name, value = match[1].lower().replace("-", "_"), _parse_value(match[2])
            # As for holdfastctl, a misspelt token_file or tls_ca must not go unnoticed.
            if name not in (*_NAMES, "output"):
                raise ValueError(f'{path}:{number}: there is no setting "{name}"')
            found[name] = re.sub(r"^\$CONF_DIR(?=/)", lambda _: str(path.resolve().parent), value)
        else:
            raise ValueError(f"{path}:{number}: this line is not NAME = VALUE")
    return found


def _files(config: File | None) -> Iterator[Path]:
    """The strongest comes first. A node's own client.conf is left out, because it would make an application an admin."""
    if config:
        yield Path(config, "client.conf") if os.path.isdir(config) else Path(config)
        return
    for folder in os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "/etc":
        if os.path.exists(path := Path(folder, "holdfast/client.conf")):
            yield path


def _inherit(config: File | None, has_endpoints: bool) -> dict[str, str]:
    """A program that names its file ignores the variables. They may be about another cluster, and the two must not be mixed."""
    names = () if config else (*_NAMES, "token")
    found = {name: value for name in names if (value := os.environ.get(f"HOLDFAST_{name.upper()}"))}
    config = config or os.environ.get("HOLDFAST_CONFIG")
    for path in _files(config):
        try:
            found = _parse_file(path) | found
        except OSError as error:
            if config or not (has_endpoints or "endpoints" in found):
                raise ValueError(f"cannot read {path}: {error.strerror}") from None
    return found


def gather(
    endpoints: str | Sequence[str] | None, config: File | None, token: str | None, timeout: float | None, outage: float,
    **files: File | None,
) -> Settings:
    found = _inherit(config, endpoints is not None)
    paths = {name: Path(file).expanduser().absolute() if (file := given or found.get(name)) else None for name, given in files.items()}
    if token is None and not files["token_file"]:
        token = found.get("token")
    if endpoints is None:
        endpoints = found.get("endpoints", "127.0.0.1:8080")
    words = re.findall(r"[^,;\s]+", endpoints) if isinstance(endpoints, str) else endpoints
    if not words:
        raise ValueError("the list of endpoints is empty")
    if not outage >= 0:
        raise ValueError(f"the outage must be a number of seconds, not {outage}")
    return Settings(
        endpoints=[_parse_endpoint(word, bool(paths["tls_ca"] or paths["tls_certificate"])) for word in words],
        token=token,
        timeout=check_timeout(_parse_duration(found.get("timeout", "10s").lower()) if timeout is None else timeout),
        outage=outage,
        **paths,
    )
