"""Recipes of the manual that fail only in some settings, run there word for word."""
# needs: documents

import pathlib
import shutil
import subprocess

import pytest

from api_client import Api
from credentials import Authority
from ctl import Ctl
from documents import scripts_of
from nodes import PATIENCE, free_port
from shipping import Target, ship


@pytest.mark.parametrize("is_protected", [False, True])
def test_the_drill_works_for_an_admin_who_has_only_a_certificate(nodes, is_protected):
    target, authority, place = Target(nodes, encrypted=True), Authority(nodes), pathlib.Path(nodes.directory)
    api = Api(nodes.node(**target.options).start())
    if is_protected:
        api("PUT /v1/access/anonymous", {"grants": [{"prefix": "color", "allow": ["write"]}]})
        api.protect()
    ship(api.node, "color")
    shutil.copy(target.keys["identity"], place / "backup.key")
    certificate = authority.issue("admin")
    (place / "client.conf").write_text(f"tls_ca = {authority.path}\ntls_certificate = {certificate}\ntls_key = {certificate}\n")

    script = "".join(scripts_of("docs/operate/BACKUP.md", "A drill"))
    script = script.replace(":8090", f":{free_port()}").replace(":9090", f":{free_port()}")
    *steps, look = script.replace("s3://my-bucket/production", target.url).replace(" --credentials s3", "").splitlines()
    steps += ["trap 'kill $!; wait' EXIT", f"timeout {PATIENCE} sh -c 'until {look} >keys; do sleep 0.2; done'"]
    environment = Ctl(nodes, api.node).env | {"HOLDFAST_CONFIG": str(place / "client.conf")}
    subprocess.run(["sh", "-ec", "\n".join(steps)], cwd=place, env=environment, timeout=4 * PATIENCE, check=True)
    assert "color" in (place / "keys").read_text()
