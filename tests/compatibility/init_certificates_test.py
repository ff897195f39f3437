"""The certificates of holdfastctl init, before the verifiers that are strictest. Each must also refuse another cluster's CA.

They are curl, Go, Python 3.13, Node and Chromium.
"""

import os
import subprocess

import pytest

import install
from kits import Kit

PYTHON = """import ssl, sys, urllib.request
context = ssl.create_default_context(cafile=sys.argv[1])
assert context.verify_flags & ssl.VERIFY_X509_STRICT
context.load_cert_chain("client.crt", "client.key")
print(urllib.request.urlopen(sys.argv[2], context=context).read())"""
NODE = """const [ca, cert, key] = [process.argv[1], "client.crt", "client.key"].map((name) => fs.readFileSync(name));
https.get(process.argv[2], {ca, cert, key}, (answer) => answer.pipe(process.stdout));"""
# It shows no client certificate, so it reads what anonymous may.
CHROMIUM = """export HOME=$(mktemp -d -p "$PWD"); mkdir -p "$HOME/.pki/nssdb"
"$0" -d "sql:$HOME/.pki/nssdb" -N --empty-password; "$0" -d "sql:$HOME/.pki/nssdb" -A -t C,, -n holdfast -i "$1"
TMPDIR=$HOME chromium --headless $3 --disable-gpu --disable-background-networking --disable-component-update --no-first-run \
    --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1' --dump-dom "$2/v1/kv/public" """
PAIR = ["--cert", "client.crt", "--key", "client.key"]
CLIENTS = {
    "curl": lambda ca, url: ["curl", "-sS", "--cacert", ca, *PAIR, f"{url}/v1/kv/private"],
    "go": lambda ca, url: [install.etcdctl(), "--cacert", ca, *PAIR, "--endpoints", url, "get", "private"],
    "python": lambda ca, url: [install.from_conda("python", "python=3.13.*") + "/python", "-c", PYTHON, ca, f"{url}/v1/kv/private"],
    "node": lambda ca, url: [install.node_js() + "/node", "-e", NODE, ca, f"{url}/v1/kv/private"],
    "chromium": lambda ca, url: [
        *["sh", "-ec", CHROMIUM, install.from_debian("libnss3-tools") + "/usr/bin/certutil", ca, url],
        *["--no-sandbox"] * (os.geteuid() == 0),
    ],
}


@pytest.mark.parametrize("client", CLIENTS)
def test_the_certificates_are_accepted_by_name_and_by_address(nodes, client):
    kit = Kit(nodes, 1).up()
    kit("init other 127.0.0.1")
    kit("access set anonymous read:public")
    for key in "public", "private":
        kit(f"put --type text/plain {key} it-has-arrived")
    for ca, host in ("ca.crt", "localhost"), ("ca.crt", "127.0.0.1"), ("../../other/admin/ca.crt", "localhost"):
        command = CLIENTS[client](ca, f"https://{host}:{kit.port}")
        done = subprocess.run(command, cwd=kit.path / "admin", env=kit.env, capture_output=True, text=True, timeout=120, check=False)
        assert ("it-has-arrived" in done.stdout) == (ca == "ca.crt"), done.stderr
