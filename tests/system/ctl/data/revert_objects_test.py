"""What the preview of holdfastctl revert says about objects of Kubernetes."""

import base64

import kubernetes_samples
import pytest
from api_client import Api
from ctl import ready
from kubernetes_samples import envelope, field

VERSIONS = kubernetes_samples.versions()


@pytest.fixture(name="ctl")
def one_node(nodes):
    ctl, node = ready(nodes)
    ctl.api = Api(node)
    return ctl


def put(ctl, pairs):
    """Returns the revision."""
    ctl.api("POST /v1/batch", [{"put": {"key": key, "value64": base64.b64encode(value).decode()}} for key, value in pairs.items()])
    return ctl.api("GET /v1/revision")["revision"]


def preview(text):
    """{key: the rest of its line}"""
    rows = [line.split(maxsplit=2) for line in text.replace("\r\x1b[K", "").splitlines()]
    return {row[1]: row[2] for row in rows if row and row[0] in ("restore", "change", "delete")}


def test_a_terminal_gets_kind_and_name_and_a_pipe_does_not(ctl):
    titles = {
        "/registry/configmaps/shop/encrypted": "encrypted",
        "/registry/deployments/shop/web": "Deployment shop/web",
        "/registry/leases/shop/leader": "Lease shop/leader",
        "/registry/namespaces/shop": "Namespace shop",
        "/registry/pods/shop/once": "Pod shop/once",
        "/registry/shop.example/widgets/shop/blue": "Widget shop/blue",
    }
    first = put(ctl, {key: VERSIONS[key][0] for key in titles if "pods" not in key})
    ctl("del --prefix /registry/")
    put(ctl, {key: VERSIONS[key][-1] for key in titles if len(VERSIONS[key]) > 1 or "pods" in key})
    line = f"revert --prefix /registry/ --to {first} --dry-run"
    piped = preview(ctl(line).out)
    assert piped["/registry/pods/shop/once"] == f"({len(VERSIONS['/registry/pods/shop/once'][0])} bytes)"
    assert all(rest.startswith("(") for rest in piped.values())
    assert preview(ctl.on_terminal(line)) == {key: f"{title}  {piped[key]}" for key, title in titles.items()}
    assert "Deployment" not in ctl.on_terminal(line + " --json")


def test_no_part_of_a_secret_is_shown(ctl):
    secrets = {key: VERSIONS[key] for key in ("/registry/secrets/shop/db", "/registry/secrets/shop/json")}
    secrets["/registry/short"] = [envelope(b"Secret", b"hunter2"), envelope(b"Secret", b"hunter3")]
    secrets["/registry/cut"] = [value[:-1] for value in secrets["/registry/short"]][:1] + [b"hunter3"]
    first = put(ctl, {key: values[0] for key, values in secrets.items()})
    put(ctl, {key: values[1] for key, values in secrets.items()})
    for to in first, 1:
        line = f"revert --prefix /registry/ --to {to} --dry-run"
        for shown in preview(ctl(line).out), preview(ctl.on_terminal(line)):
            assert shown.keys() == secrets.keys()
            # The last value of one key is no Secret, and nothing tells that an earlier one was.
            assert [key for key, rest in shown.items() if '"' in rest] == ["/registry/cut"] * (to == 1)
    assert shown["/registry/secrets/shop/json"].startswith("Secret shop/json  (")


def test_hostile_objects_stay_one_short_line(ctl):
    values = {
        "k/control": envelope(b"Pod\x1b[2J", field(1, field(1, b"a\nb")) + bytes(32)),
        "k/long": envelope(b"Pod", field(1, field(1, b"n" * 100_000))),
        "k/endless": b"k8s\0\n" + b"\xff" * 40,
        "k/beyond": envelope(b"Pod", b"\n\x7f" + field(1, b"name" * 9)),
        "k/deep": b'{"apiVersion":"v1","kind":"Pod","spec":' + b"[" * 100_000,
    }
    put(ctl, values)
    shown = preview(ctl.on_terminal("revert --prefix k/ --to 1 --dry-run"))
    titles = {"k/control": r"Pod\x1b[2J a\x0ab  ", "k/long": f"Pod {'n' * 253}  ", "k/endless": "", "k/beyond": "Pod  ", "k/deep": ""}
    assert {key: rest.partition("(")[0] for key, rest in shown.items()} == titles
