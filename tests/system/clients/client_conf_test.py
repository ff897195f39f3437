"""holdfastctl and both libraries read client.conf and token files alike, by the cases in client_conf_cases.json.

A case has the `text` of a file, and perhaps an `encoding` other than UTF-8. One of "files" has the settings that differ from the defaults,
or `refused_at_line`. One of "tokens" has the `token`, which is null if the file is refused. Each reader is given a folder in
HOLDFAST_CONFIG, and returns its settings or its complaint.
"""

import http.server
import json
import os
import pathlib
import re
import subprocess
import sys
import threading
from unittest import mock

import pytest

from credentials import Authority
from js_launch import HERE, library
from nodes import BUILD, PATIENCE
from python_launch import LIBRARY

sys.path.insert(0, LIBRARY)
from holdfast import _credentials, _settings  # noqa: E402 (it is found by the line above)

CASES = json.loads((HERE / "client_conf_cases.json").read_text())
DEFAULTS = {"endpoints": ["http://127.0.0.1:8080"], "timeout_ms": 10000, "tls_key": None, "token": None}
UNIT_MS = {"ms": 1, "s": 1000, "m": 60000, "h": 3600000, "d": 86400000}


def by_python(_, folders, env):
    for folder in folders:
        try:
            with mock.patch.dict(os.environ, env | {"HOLDFAST_CONFIG": str(folder)}, clear=True):
                s = _settings.gather(None, None, None, None, 0, token_file=None, tls_ca=None, tls_certificate=None, tls_key=None)
            token = _credentials.Credentials(s).current().token
            yield {"endpoints": s.endpoints, "timeout_ms": round(s.timeout * 1000), "tls_key": s.tls_key and str(s.tls_key), "token": token}
        except ValueError as error:
            yield str(error)


def by_javascript(_, folders, env):
    command = ["node", HERE / "client_conf_reader.mjs", library(), *folders]
    return json.loads(subprocess.run(command, env=env, stdout=subprocess.PIPE, timeout=PATIENCE, check=True).stdout)


class TokenEcho(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.token = self.headers.get("Authorization", "").removeprefix("Bearer ") or None
        self.send_error(400)


def by_holdfastctl(nodes, folders, env):
    """It names the endpoints when none answers, and passes its other settings on to a job."""
    node = nodes.node().start()
    with http.server.HTTPServer(("127.0.0.1", 0), TokenEcho) as echo:
        threading.Thread(target=echo.serve_forever, daemon=True).start()
        for folder in folders:
            def run(*words, folder=folder):
                return subprocess.run([f"{BUILD}/holdfastctl", *words], env=env | {"HOLDFAST_CONFIG": str(folder)}, capture_output=True,
                                      text=True, timeout=PATIENCE, check=False)

            tried = run("status", "-t", f"{PATIENCE:.0f}s")
            if tried.returncode == 2:
                yield tried.stderr
            elif (folder / "token").exists():
                run("get", "a", "-e", f"127.0.0.1:{echo.server_port}")
                yield DEFAULTS | {"token": echo.token}
            elif (job := run("lock", "a", "-e", node.url, "--", "env")).returncode != 0:
                yield job.stderr
            else:
                passed = dict(re.findall("(?m)^HOLDFAST_(\\w+)=(.*)", job.stdout))
                count, unit = re.fullmatch(r"(\d+)(\w+)", passed.get("TIMEOUT", "10s")).groups()
                named = re.findall(r"(?m)^holdfastctl: ((?:https?|unix):\S+): ", tried.stderr)
                yield DEFAULTS | {"endpoints": [url.replace("unix:./", "unix:") for url in named], "timeout_ms": int(count) * UNIT_MS[unit],
                                  "tls_key": passed.get("TLS_KEY")}
        echo.shutdown()


def read_cases(nodes, reader, cases, name):
    """Saves each case under this name in a folder of its own. Returns (case, folder, what was read)."""
    folders = [pathlib.Path(nodes.directory, f"case{n}").resolve() for n in range(len(cases))]
    authority = Authority(nodes)
    for case, folder in zip(cases, folders):
        folder.mkdir()
        (folder / "ca.pem").write_text(authority.pem)
        (folder / "client.conf").write_text("token_file = $CONF_DIR/token\n")
        (folder / name).write_bytes(case["text"].encode(case.get("encoding", "utf-8")))
    env = nodes.environment() | {"PATH": os.environ["PATH"], "HOME": "/home/x"}
    return zip(cases, folders, list(reader(nodes, folders, env)), strict=True)


def in_order(read):
    """holdfastctl asks all endpoints at once, and names them as they fail."""
    return read if isinstance(read, str) else read | {"endpoints": sorted(read["endpoints"])}


READERS = pytest.mark.parametrize("reader", [by_holdfastctl, by_python, by_javascript])


@READERS
def test_each_file_is_read_as_the_table_says(nodes, reader):
    wrong = []
    for case, folder, read in read_cases(nodes, reader, CASES["files"], "client.conf"):
        wanted = {name: case.get(name, usual) for name, usual in DEFAULTS.items()}
        wanted["tls_key"] = wanted["tls_key"] and wanted["tls_key"].replace("FOLDER", str(folder)).replace("HOME", "/home/x")
        line = case.get("refused_at_line")
        if not (re.search(f"client.conf(:{line}:|: line {line} )", str(read)) if line else in_order(read) == in_order(wanted)):
            wrong.append((case, read))
    assert not wrong, "\n".join(map(repr, wrong))


@READERS
def test_each_token_is_read_as_the_table_says(nodes, reader):
    for case, folder, read in read_cases(nodes, reader, CASES["tokens"], "token"):
        if case["token"] is None:
            assert isinstance(read, str) and f"{folder}/token" in read and "Token" not in read, case
        else:
            assert read == DEFAULTS | {"token": case["token"]}, case
