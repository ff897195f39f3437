"""The npm tarball, installed outside the checkout, runs the examples of its README and of its folder against a cluster from init."""
# tier: full
# needs: documents clients

import json
import os
import pathlib
import re
import signal
import subprocess

import pytest

from js_launch import SOURCES
from kits import Kit
from nodes import PATIENCE, wait_until

SECONDS = 300
WATCHER_LINES_MOST = 15


def pack(folder, **variables):
    said = subprocess.check_output([SOURCES / "pack", folder], env=os.environ | variables, text=True, timeout=SECONDS)
    return pathlib.Path(said.strip())


@pytest.fixture(scope="module", name="tarball")
def packed(tmp_path_factory):
    return pack(tmp_path_factory.mktemp("packed"))


@pytest.fixture(scope="module", name="project")
def installed(tmp_path_factory, tarball):
    project = tmp_path_factory.mktemp("project")
    options = ["--offline", "--no-audit", "--no-fund", "--no-update-notifier", "--cache", project / "cache", "--prefix", project]
    options.append("--engine-strict")  # names an old Node.js as the cause
    subprocess.run(["npm", "install", *options, tarball], cwd=project, timeout=SECONDS, check=True)
    return project


class Application:
    """Runs programs in the project, with only the folder that `holdfastctl cert client` made."""

    def __init__(self, nodes, project):
        self.project, self.package = project, project / "node_modules/holdfast"
        self.kit = Kit(nodes).up()
        self.kit("cert client prod app")
        self.kit("access set app --certificate-name urn:holdfast:client:app read,write:app/ locks,read,write:app/")
        self.env = nodes.environment() | {"PATH": os.environ["PATH"], "HOLDFAST_CONFIG": str(self.kit.path / "app/client.conf")}
        self.readme = re.findall(r"(?s)```js\n(.*?)```", (self.package / "README.md").read_text())

    def start(self, source, *arguments):
        """Returns the process, and the file that has its output."""
        program = self.project / f"program{len(list(self.project.glob('*.mjs')))}.mjs"
        program.write_text(source)
        output = program.with_suffix(".out")
        with output.open("w") as to:
            return subprocess.Popen(["node", program, *arguments], cwd=self.project, env=self.env, stdout=to, stderr=to), output

    def example(self, name):
        return (self.package / "examples" / name).read_text()

    def value(self, key):
        return self.kit(f"get {key}").out if key in self.kit("list app/").out.split() else None


@pytest.fixture(name="application")
def started(nodes, project):
    return Application(nodes, project)


def test_the_tarball_is_reproducible(tarball, tmp_path):
    assert pack(tmp_path, TZ="Asia/Tokyo", LC_ALL="C").read_bytes() == tarball.read_bytes()


def test_the_first_example_of_the_readme(application):
    process, output = application.start(application.readme[0])
    assert (process.wait(PATIENCE), output.read_text()) == (0, "app/door green\napp/guest ada\napp/visits 1\n")


def test_the_configuration_watcher_of_the_readme_passes_to_a_successor(application):
    kit, (_, source) = application.kit, application.readme
    assert len(source.splitlines()) <= WATCHER_LINES_MOST and source in application.example("election.mjs")

    def applies(mode):
        kit(f"put app/config/mode {mode}")
        wait_until(lambda: application.value("app/applied") == mode, f"the mode {mode}")

    first, first_output = application.start(source)
    applies("a")
    _, second_output = application.start(source)
    wait_until(lambda: kit.json("locks show app/leader")["waiters"] == 1, "the second candidate")
    kit("locks release app/leader --yes")
    wait_until(lambda: kit.json("locks show app/leader")["waiters"] == 1, "the first to be a candidate again")
    first.kill()
    applies("b")
    assert (first.wait(PATIENCE), first_output.read_text(), second_output.read_text()) == (-signal.SIGKILL, "", "")


def test_a_service_is_discovered_while_it_is_registered(application):
    _, seen = application.start(application.example("discovery.mjs"), "app/web/")

    def wait_seen(services):
        wait_until(lambda: [json.loads(line) for line in seen.read_text().splitlines()[-1:]] == [services], f"the services {services}")

    service, output = application.start(application.example("registration.mjs"), "app/web/a", "10.0.0.5:80")
    wait_seen({"app/web/a": "10.0.0.5:80"})
    wait_until(output.read_text, "the registration")
    service.terminate()
    assert (service.wait(PATIENCE), output.read_text(), application.value("app/web/a")) == (0, "registered\n", None)
    wait_seen({})
