"""The commands of docs/TUTORIAL.md, typed into one shell in their order, print what the page shows.

Only the ports are replaced, and the nodes get two options for a busy machine.
"""
# needs: documents

import os
import re
import subprocess

import documents
from ctl import Ctl
from nodes import PATIENCE, free_port, read_text

FOR_A_BUSY_MACHINE = "[log]\nsegment = 8MiB\n[raft]\nelection = 2s\n"
VARIES = r"\d{4}-\d\d-\d\dT[\d:.]+Z|\b[0-9a-f]{16}\b|\b\d{13,14}\b|[\d.]+ KiB"


def steps():
    """(command, its output or None) in the order of the page."""
    for block, kind, text in re.findall(r"^(```(sh|console)\n(.*?)^```$)", documents.read("docs/TUTORIAL.md"), re.MULTILINE | re.DOTALL):
        yield from documents.examples(block) if kind == "console" else [(text, None)]


def essence(command, output):
    """Standard error and standard output may come in either order. Of a status, the head and the roles count."""
    lines = re.sub(VARIES, "*", output).strip().splitlines()
    if command == "holdfastctl status":
        return lines[0].split(), sorted(line.split()[1] for line in lines[1:])
    return sorted(lines, key=lambda line: line.startswith("holdfastctl: "))


def test_the_tutorial_prints_what_it_shows(nodes):
    shown = list(steps())
    assert len(shown) > 25
    script = "".join(f"{{ {command}\n}} >{nodes.directory}/printed.{i} 2>&1\n" for i, (command, _) in enumerate(shown))
    ports = {f"{kind}00{i}": free_port() for kind in "89" for i in "123"}
    script = re.sub(r"(?<=127\.0\.0\.1:)[89]00[123]", lambda port: str(ports[port[0]]), script)
    script = re.sub(r"(?<=127\.0\.0\.1:)([89]00)\$i", r"${port[\1$i]}", script)
    script = "".join(f"port[{old}]={new}\n" for old, new in ports.items()) + script.replace("[node]\n", FOR_A_BUSY_MACHINE + "[node]\n")
    script = 'curl() { command curl -sS "$@"; }\n' + script
    done = subprocess.run(["bash", "-ec", script], cwd=nodes.directory, env=Ctl(nodes).env, timeout=10 * PATIENCE, check=False)
    for i, (command, expected) in enumerate(shown):
        assert os.path.exists(f"{nodes.directory}/printed.{i}"), f"the command before this one has failed: {command}"
        printed = read_text(f"{nodes.directory}/printed.{i}")
        # The shell may report the killed leader during any later command.
        printed = re.sub(r"(?m)^bash: .* Killed .*\n", "", printed)
        assert essence(command, printed) == essence(command, expected or ""), command
    assert done.returncode == 0 and not os.path.exists(f"{nodes.directory}/holdfast-tutorial")
