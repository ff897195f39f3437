"""holdfastd takes the variables of docker/. tests/nspawn/compose_test.py runs these nodes in containers."""
# needs: documents

import re
import subprocess

import pytest
import yaml

from documents import read
from nodes import BUILD, PATIENCE

SERVICES = yaml.safe_load(read("docker/docker-compose.yml"))["services"]


@pytest.mark.parametrize("name", SERVICES)
def test_a_node_listens_and_keeps_its_data_where_its_service_says(name):
    service = SERVICES[name]
    of_image = dict(pair.split("=") for pair in re.search(r"(?m)^ENV (.*)", read("docker/Dockerfile"))[1].split())
    command = [f"{BUILD}/holdfastd", "-T", "-c", "/dev/null"]
    options = subprocess.check_output(command, env=of_image | service["environment"], text=True, timeout=PATIENCE)
    (port,), (volume,) = service["ports"], service["volumes"]
    assert f"\ndata = {volume.split(':')[1]}\n" in options
    assert re.search(rf"(?m)^listen = \S*:{port.split(':')[1]}$", options)
    assert re.search(rf"(?m)^listen = {service['networks']['cluster']['ipv4_address']}:\d+$", options)
