"""The recipes of etc/examples reach a cluster from holdfastctl init, with the folder that `cert client` writes."""
# tier: full

import os
import subprocess

import pytest

from kits import Kit
from nodes import PATIENCE, ROOT, wait_until


@pytest.mark.parametrize("folder", ["python", "python-etcd3"])
@pytest.mark.parametrize("credential", ["certificate", "token"])
def test_a_recipe_registers_over_tls(nodes, folder, credential):
    kit = Kit(nodes, 1).up()
    kit("cert client prod shop")
    kit("access set shop --certificate-name urn:holdfast:client:shop read,write:shop/ --save-token token")
    variables = {"HOLDFAST_NODES": f"https://localhost:{kit.port}", "HOLDFAST_TLS_DIR": str(kit.path / "shop")}
    if credential == "token":
        for name in "client.crt", "client.key":
            (kit.path / "shop" / name).unlink()
        variables["HOLDFAST_TOKEN"] = kit.path.with_name("token").read_text().strip()
    environment = nodes.environment() | variables | {"PATH": os.environ["PATH"], "PYTHONDONTWRITEBYTECODE": "1"}

    recipe = subprocess.Popen([f"{ROOT}/etc/examples/{folder}/registration.py", "shop/web", "here"], env=environment)
    wait_until(lambda: recipe.poll() is not None or "shop/web" in kit("list shop/").out, "the registration")
    assert kit("get shop/web").out == "here"
    recipe.terminate()
    assert recipe.wait(PATIENCE) == 0
    kit("get shop/web", status=3)
