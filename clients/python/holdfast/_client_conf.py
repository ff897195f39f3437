"""The syntax of client.conf and of token files. holdfastctl and the JavaScript library read the same."""

import re
from dataclasses import dataclass
from pathlib import Path

NAMES = "endpoints", "token_file", "tls_ca", "tls_certificate", "tls_key", "timeout"

# Unicode's White_Space and Default_Ignorable_Code_Point.
_SPACE = "\t-\r \x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000"
_INVISIBLE = "\xad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200b-\u200f\u202a-\u202e\u2060-\u206f\u3164\ufe00-\ufe0f\ufeff\uffa0"
_BLANKS = f"[{_SPACE}{_INVISIBLE}\ufff0-\ufff8\U0001bca0-\U0001bca3\U0001d173-\U0001d17a\U000e0000-\U000e0fff]*"
_UNITS = {
    "w week weeks": 604800, "d day days": 86400, "h hr hrs hour hours": 3600, "m min mins minute minutes": 60,
    "s sec secs second seconds": 1, "ms msec millisecond milliseconds": 1e-3, "us \xb5s \u03bcs usec": 1e-6, "ns": 1e-9,
}
_SECONDS = {name: seconds for names, seconds in _UNITS.items() for name in names.split()}
_LONGEST_SECONDS = 366 * 86400
_BYTE = r"(25[0-5]|(2[0-4]|1\d|[1-9])?\d)"


@dataclass(frozen=True)
class Found:
    text: str
    origin: str  # begins a message about it


def read_text(path: Path) -> str:
    raw = path.read_bytes()
    try:
        text = raw.decode()
        wrong = raw.find(0)
    except UnicodeDecodeError as error:
        wrong = error.start
    if wrong == -1:
        return text
    line = raw.count(b"\n", 0, wrong) + 1
    advice = "convert it with iconv -f UTF-16 -t UTF-8, or with its own encoding after -f, such as WINDOWS-1252"
    raise ValueError(f"{path}: line {line} is not UTF-8; {advice}")


def _trim(text: str) -> str:
    return re.sub(f"^{_BLANKS}|{_BLANKS}\\Z", "", text)


def strip(text: str) -> str:
    """Takes off the blanks and the straight quotation marks around it."""
    while quoted := re.fullmatch(r"""(["'])((?:(?!\1).)*)\1""", text := _trim(text), re.DOTALL):
        text = quoted[2]
    return text


def parse_duration(found: Found) -> float:
    text = strip(found.text)
    amounts = re.findall(r"([0-9]+(?:\.[0-9]+)?)([^0-9]*)", text)
    # Elsewhere "M" is a month.
    units = [0 if _trim(unit) == "M" else _SECONDS.get(_trim(unit).lower(), 0) for _, unit in amounts]
    seconds = sum(float(number) * unit for (number, _), unit in zip(amounts, units))
    if "".join(map("".join, amounts)) != text or 0 in units or units != sorted(set(units), reverse=True) or seconds > _LONGEST_SECONDS:
        raise ValueError(f'{found.origin}: the timeout "{text}" is not a duration such as 500ms, 10s or 1h30m, up to 366d')
    if seconds == 0:
        raise ValueError(f"{found.origin}: the timeout must be a positive number of seconds")
    return seconds


def split_endpoints(text: str) -> list[str]:
    return [word for word in map(strip, re.split("[,; \t\r\n]", strip(text))) if word]


def parse_endpoint(text: str, origin: str, secure: bool) -> str:
    """Returns a URL with a port, or unix:PATH."""
    if re.fullmatch(r"unix:(?!\d+$).+", text):
        return text
    bracketed = re.sub("(?:^|(?<=//))(::1?)(?=/?$)", r"[\1]", text)
    match = re.fullmatch(r"(?:(https?|tls)://)?([\w.-]+|\[[\w:.%-]+\])(?::(\d{1,5}))?/?", bracketed, re.IGNORECASE | re.ASCII)
    if match:
        scheme, host, port = match.groups()
        secure = scheme.lower() != "http" if scheme else secure
        # "8080" and "10.0.0.1.8080" are mistakes, not names.
        is_host = port or not re.search(r"(^|\.)\d+$", host) or re.fullmatch(rf"({_BYTE}\.){{3}}{_BYTE}", host)
        number = int(port or (8080 if not scheme else 443 if secure else 80))
        if is_host and 1 <= number <= 65535:
            return f"{'https' if secure else 'http'}://{host}:{number}"
    raise ValueError(f'{origin}: the endpoint "{text}" is not HOST:PORT, https://HOST:PORT or unix:PATH')


def _parse_value(text: str) -> str:
    if quoted := re.fullmatch(rf"""{_BLANKS}(["'])((?:(?!\1).|\1\1)*)\1{_BLANKS}(?:[#;].*)?""", text):
        return quoted[2].replace(quoted[1] * 2, quoted[1])
    return _trim(re.split(rf"[{_SPACE}](?:;|#(?:[ \t]|$))", text)[0])


def _fold(name: str) -> str:
    return _trim(name).lower().replace("-", "_")


def _check(name: str, found: Found) -> None:
    value = strip(found.text)
    if not value:
        raise ValueError(f"{found.origin} has no value; remove the line, or comment it out")
    if re.match("[\xab\u2018-\u201f]", value):
        raise ValueError(f"{found.origin} begins with a typographic quotation mark; use straight ones, or none")
    if name != "endpoints" and value[0] in "\"'":
        raise ValueError(f"{found.origin} begins with a quotation mark, which must be closed at its end")
    if name == "output" and value.lower() not in ("table", "json"):
        raise ValueError(f'{found.origin}: "{value}" is not one of: table json')


def parse_file(path: Path) -> dict[str, Found]:
    found: dict[str, Found] = {}
    name, name_indentation = "", 0
    for number, line in enumerate(read_text(path).split("\n"), 1):
        line = line.removeprefix("\ufeff").removesuffix("\r")
        if "\r" in line:
            raise ValueError(f"{path}: line {number} has a CR without an LF; convert it with mac2unix")
        if (text := _trim(line))[:1] in ("", "#", ";"):
            continue
        indentation, is_setting = line.index(text), _fold(re.split("[=: \t]", text)[0]) in (*NAMES, "primary", "output")
        if name and found[name].text.endswith(",") and indentation > name_indentation and not is_setting:
            found[name] = Found(found[name].text + _parse_value(line), found[name].origin)
            continue
        if not (match := re.fullmatch(r"([^=:\[][^=:]*)[=:](.*)", text)):
            raise ValueError(f"{path}:{number}: this line is not NAME = VALUE")
        name, name_indentation = _fold(match[1]), indentation
        # A misspelt token_file or tls_ca must not go unnoticed.
        if name not in (*NAMES, "primary", "output"):
            raise ValueError(f'{path}:{number}: there is no setting "{name}"')
        value = re.sub(r"^\$CONF_DIR(?=/)", lambda _: str(path.resolve().parent), _parse_value(match[2]))
        found[name] = Found(value, f"{path}:{number}: {name}")
        _check(name, found[name])
    return found
