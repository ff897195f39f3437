"""The Python library as a user gets it: installed outside the checkout, with the examples of its README and its types."""
# tier: full
# needs: documents clients

import pathlib
import re
import shutil
import signal
import subprocess

import pytest

from client_world import World
from documents import read
from nodes import PATIENCE, read_text, wait_until
from python_launch import LIBRARY

KEYS, WITH_ASYNCIO, ELECTION = re.findall(r"```python\n(.*?)```", read(LIBRARY, "README.md"), re.DOTALL)


def run(*command, **how):
    done = subprocess.run(command, capture_output=True, text=True, timeout=10 * PATIENCE, **how)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def wheel_arguments(place):
    return [run(f"{LIBRARY}/pack", place).strip()]


def git_arguments(place):
    """A repository of its own, so that uncommitted changes are tested too."""
    shutil.copytree(LIBRARY, place / "repository/clients/python")
    for words in "init", "add .", "-c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -m all":
        run("git", *words.split(), cwd=place / "repository")
    return ["--no-build-isolation", f"git+file://{place}/repository#subdirectory=clients/python"]


@pytest.fixture(scope="module", params=[wheel_arguments, git_arguments], ids=["wheel", "git"])
def python(request, tmp_path_factory):
    """The interpreter of a virtual environment that has the library, and Debian's aiohttp."""
    place = tmp_path_factory.mktemp("installed")
    run("/usr/bin/python3", "-m", "venv", "--system-site-packages", "--without-pip", place / "venv")
    python = place / "venv/bin/python"
    run(python, "-m", "pip", "install", "--no-index", "--no-cache-dir", "--ignore-installed", "--no-deps", *request.param(place), cwd=place)
    assert run(python, "-c", "import holdfast; print(holdfast.__file__)", cwd="/").startswith(f"{place}/venv/")
    return python


def test_the_examples_of_the_readme_run(nodes, python):
    world = World(nodes, None, 1)
    how = {"cwd": nodes.directory, "env": world.environment()}
    assert run(python, "-c", KEYS, **how) == "app/door green\napp/guest ada\napp/visits 1\n"
    run(python, "-c", WITH_ASYNCIO, **how)
    assert world.store()[b"app/result"] == b"done"

    def applies(mode):
        world.write({"app/config/mode": mode})
        wait_until(lambda: world.store().get(b"app/applied") == mode.encode(), f"the leader to apply {mode}")

    first = subprocess.Popen([python, "-c", ELECTION], **how)
    applies("one")
    second = subprocess.Popen([python, "-c", ELECTION], **how)
    wait_until(lambda: world.admin("GET", "/v1/locks/app/leader")["waiters"], "the second candidate")
    first.send_signal(signal.SIGINT)
    first.wait(PATIENCE)
    applies("two")
    world.kit("locks release app/leader --yes")
    applies("three")
    assert second.poll() is None and ELECTION.count("\n") <= 15


def test_the_other_examples_run(nodes, python):
    world, output = World(nodes, None, 1), pathlib.Path(nodes.directory, "discovered")

    def start(name, *arguments, **how):
        return subprocess.Popen([python, f"{LIBRARY}/examples/{name}.py", *arguments], cwd=nodes.directory, env=world.environment(), **how)

    assert [mover.wait(PATIENCE) for mover in [start("transfer", "app/a", "app/b", "5") for _ in range(4)]] == [0] * 4
    assert world.store() == {b"app/a": b"-20", b"app/b": b"20"}
    with output.open("w") as to:
        start("discovery", "app/web/", stdout=to)
    service = start("registration", "app/web/a", "here:80")
    wait_until(lambda: read_text(output).endswith("['here:80']\n"), "the registration")
    service.send_signal(signal.SIGINT)
    wait_until(lambda: read_text(output).endswith("['here:80']\n[]\n"), "its end")


def test_a_users_mypy_sees_the_types(python, tmp_path):
    wrong = 'import holdfast\nholdfast.Client().put("a", 1)\nholdfast.Client().get("a").value\n'
    for name, text in {"keys": KEYS, "with_asyncio": WITH_ASYNCIO, "election": ELECTION, "wrong": wrong}.items():
        (tmp_path / f"{name}.py").write_text(text)
    said = subprocess.run(["mypy", "--strict", f"--python-executable={python}", "."], cwd=tmp_path, capture_output=True, text=True).stdout
    assert re.findall(r"(?m)^(\S+): error: .*\[(.*)\]$", said) == [("wrong.py:2", "arg-type"), ("wrong.py:3", "union-attr")], said


def test_the_wheel_is_reproducible(tmp_path):
    copy = shutil.copytree(LIBRARY, tmp_path / "copy", copy_function=shutil.copy)
    run("chmod", "-R", "go=", copy)
    first, second = run(f"{LIBRARY}/pack", tmp_path / "a"), run(copy / "pack", tmp_path / "b", umask=0o77, env={"TZ": "UTC-13"})
    assert pathlib.Path(first.strip()).read_bytes() == pathlib.Path(second.strip()).read_bytes()
