"""holdfastctl import of etcdctl's JSON and plain JSON, and what it and its relatives say about other files."""

import base64
import bz2
import gzip
import io
import json
import lzma
import pathlib
import re
import tarfile
import zipfile

import pytest
from ctl import Relay, ready
from ctl_consul_test import take_all


@pytest.fixture(name="ctl")
def fixture_ctl(nodes):
    return ready(nodes)[0]


def b64(text):
    return base64.b64encode(text.encode()).decode()


def pairs(keys, encode_key=str, encode_value=lambda value: value):
    return [{"key": encode_key(key), "value": encode_value(value)} for key, value in keys.items()]


def imported(ctl, document, options="", **how):
    ctl("import " + options, stdin=document if isinstance(document, bytes) else json.dumps(document, **how).encode())
    return {key: value.decode() for key, _, value in take_all(ctl)}


def refusal(ctl, document, options=""):
    err = ctl("import " + options, 1, document if isinstance(document, bytes) else json.dumps(document).encode()).err
    outcome = "nothing was imported" if document == ETCD_SNAPSHOT else "nothing is imported"
    assert outcome in err and ctl("list --count").out == "0\n"
    return err


def test_plain_json_keeps_its_values(ctl):
    for keys in (
        {"app/color": "blue", "app/debug": "true", "app/port": "8080"},
        {"one": "each"},
        {"hash": "d41d8cd98f00b204e9800998ecf8427e", "empty": ""},
        {"name": "Zo\u00eb", "url": "http://a", "secret": b64("a secret")},
    ):
        assert imported(ctl, pairs(keys), "--format plain") == imported(ctl, keys) == keys
        assert imported(ctl, pairs(keys | {"z": "no base64"})) == keys | {"z": "no base64"}
    assert imported(ctl, b'[{"Key":"a","Value":1.10},{"key":"b","value":{"c": [1, "x y"]}}]') == {"a": "1.10", "b": '{"c":[1,"x y"]}'}
    nested = '{\r\n"db": {"id": 14776847366731570247, "on": true, "to": [1, 2], "a\\"": {"b": null}}, "c/": {"d": {}}\r\n}'
    wanted = {"db/id": "14776847366731570247", "db/on": "true", "db/to": "[1,2]", 'db/a"/b': "", "c/d": "{}"}
    assert imported(ctl, nested.encode()) == imported(ctl, nested.encode("utf-8-sig")) == wanted
    assert "line 1 is not UTF-8" in refusal(ctl, nested.encode("utf-16"))
    many = {f"k{n}": "text" for n in range(1200)}
    assert imported(ctl, many) == many


def test_the_json_of_etcdctl_is_decoded(ctl):
    keys = {"/config/a": "blue", "/config/b": '{"x": 1}'}
    kvs = [entry | {"create_revision": 2, "mod_revision": 2, "version": 1} for entry in pairs(keys, b64, b64)]
    empty, leased = {"key": b64("empty"), "create_revision": 3}, kvs[0] | {"key": b64("lock"), "lease": 2**63 - 1}
    header = {"header": {"cluster_id": 14776847366731570247, "revision": 3}}
    answer = header | {"kvs": [*kvs, empty, leased], "count": 4}
    assert imported(ctl, answer) == imported(ctl, answer, indent=2) == keys | {"empty": ""}
    twice = "\n".join(json.dumps(part) for part in (header | {"kvs": kvs[:1]}, header, header | {"kvs": kvs[1:]}))
    for form in (kvs, twice.encode(), *("\n".join(json.dumps(kv, indent=i) for kv in kvs).encode() for i in (None, 2))):
        assert imported(ctl, form) == keys
    assert "--keys-only" in refusal(ctl, header | {"kvs": [empty]})
    assert "response without keys" in refusal(ctl, header | {"count": 2})
    for partial in json.dumps(answer | {"more": True}), json.dumps(answer | {"more": True}) + json.dumps(header):
        assert re.search("without --limit.*--partial", refusal(ctl, partial.encode()))
        assert imported(ctl, partial.encode(), "--partial") == keys | {"empty": ""}


def test_a_doubt_about_base64_is_settled_by_the_user(ctl):
    keys = {"/config/a": "first value", "/config/b": "second value"}
    bare = pairs(keys, b64, b64)
    assert "--format etcd" in refusal(ctl, bare) and imported(ctl, bare, "--format etcd") == keys
    lines = "\n".join(map(json.dumps, bare)).encode()
    assert imported(ctl, lines, "--format etcd") == keys
    assert imported(ctl, lines) == {b64(key): b64(value) for key, value in keys.items()}
    assert "--format consul" in refusal(ctl, "\n".join(json.dumps(entry, indent=1) for entry in pairs(keys, str, b64)).encode())
    for value in "light blue", "blue":
        assert "--format plain" in refusal(ctl, [{"key": "a", "flags": 0, "value": ""}, {"key": "b", "value": value}])


def stored(ctl, values, options=""):
    assert ctl("import " + options, stdin=json.dumps([{"key": f"k{n}", "value": v} for n, v in enumerate(values)]).encode()).err == ""
    return [value for _, _, value in take_all(ctl)]


def test_an_array_that_could_be_base64_needs_its_format(ctl):
    token = base64.b64encode(bytes(range(130, 178))).decode()
    encoded = [[b64("a secret")], ["MC41"], [b64("db.example.com"), "MS4w"], ["YSBi", "", "W10K"], ["w6l0w6kx"], [token], [token, "MS4w"],
               ["q8tZ", "AAEC", b64("secret!")], ["w6kx"], ["w7F1"], ["5pel"], ["YSBi\nYSBi\n"]]
    words = [[word] for word in ("blue", "file", "disk", "AAEC", "3600", "36003600", "ext4", "x509", "w500")]
    words += [["true", "MC41"], ["1500", "2500"]]
    mixed = [[word, b64("a secret")] for word in ("8080", "3600", "36003600", "blue", "ext4", "INFO", "ReadOnly", "/tmp")]
    for values in encoded + words + mixed:
        assert re.search("--format plain.*--format consul", refusal(ctl, pairs(dict(zip("abc", values))))), values
        assert stored(ctl, values, "--format plain") == [value.encode() for value in values]
        assert stored(ctl, values, "--format consul") == [base64.b64decode(value) for value in values]


def test_an_array_that_cannot_be_base64_is_kept(ctl):
    for values in ["MC41", "no base64"], ["blue", "no base64"], ["light blue", b64("a secret")], ["a b", "c d", "c2VjcmV0"], ["", ""]:
        assert stored(ctl, values) == [value.encode() for value in values]


def test_a_late_entry_without_flags_is_not_decoded(ctl):
    """The beginning of the file does not show it."""
    text = '[{"key":"a","flags":0,"value":"YQ=="},' + " " * 9 * 2**20 + '{"key":"b","value":"blue"}]'
    pathlib.Path(ctl.directory, "file").write_text(text)
    assert "entry 2, at line 1 does not say whether it is in base64" in ctl("import file", 1).err


def test_the_names_of_consul_may_have_plain_values(ctl):
    values = {"shop/debug": "true", "shop/port": 5432, "shop/": None}
    entries = [{"LockIndex": 0, "Key": key, "Flags": 2**64 - 1, "Value": value, "CreateIndex": 7, "ModifyIndex": 7}
               for key, value in values.items()]
    for text in json.dumps(entries), "\n".join(map(json.dumps, entries)):
        assert ctl("import --format plain", stdin=text.encode()).err == ""
        assert take_all(ctl) == [("shop/", 2**64 - 1, b""), ("shop/debug", 2**64 - 1, b"true"), ("shop/port", 2**64 - 1, b"5432")]
    assert imported(ctl, b'{"Key":"a","VALUE":"b"}\n{"Key64":"Yw==","Value":"d","TTL":"1h"}') == {"a": "b", "c": "d"}
    assert "differ only in case" in ctl("import", 1, b'{"key":"a","Key":"b","value":"c"}').err
    settings = {"Key": "abcd", "Issuer": "x"}
    assert re.search("(?s)add --format plain.*neither value nor", ctl("import", 1, json.dumps(settings).encode()).err)
    assert imported(ctl, settings, "--format plain") == settings


def test_other_json_is_not_taken_for_settings(ctl):
    for document, wanted in {
        b'{"error":"permission denied","code":7}': "an error message",
        b'{"action":"get","node":{"key":"/a","value":"b"}}': "etcd v2 response",
        b'{"revision":3,"keys":[{"key":"a","value":"b"}]}': 'member "keys" is a list of keys',
        b'{"name":"a","data":"b"}\n{"name":"c","data":"d"}': "several objects",
        b'{"a/b":1,"a":{"b":2}}': 'two members stand for the key "a/b"',
        b'{"a":1,\n"b":2,\n}': "line 3 is not JSON",
        b'{"a":1,\n"b":"caf\xe9"}': "line 2 is not UTF-8",
    }.items():
        assert wanted in refusal(ctl, document)
    assert imported(ctl, {"error": "red", "key": "k"}, "--format plain") == {"error": "red", "key": "k"}


def test_settings_may_have_a_member_named_key(ctl):
    for settings in ({"key": "api-key-123", "region": "eu"}, {"key": "abc", "value": "def", "other": "x"}):
        for indent in (None, 2):
            assert "add --format plain" in ctl("import", 1, json.dumps(settings, indent=indent).encode()).err
            assert imported(ctl, settings, "--format plain", indent=indent) == settings
    assert imported(ctl, {"key": "a", "value": "b", "content_type": "text/plain"}, "--format plain") == {"a": "b"}
    lines = b'{"key":"a","value":"b","other":"x"}\n{"key":"c","value":"d"}'
    assert "--format plain" not in ctl("import", 1, lines).err and "line 1" in ctl("import --format plain", 1, lines).err


def test_an_empty_input_is_pointed_out(ctl):
    """The export of an empty prefix is empty, and scripts import it."""
    assert "the input is empty" in ctl("import", stdin=ctl("export none/").raw).err
    assert "the input is empty" in refusal(ctl, b"\xef\xbb\xbf\r\n", "--format consul")
    for options in ("", "--format etcd"):
        assert "has no keys" in ctl("import " + options, stdin=b'{"header":{"cluster_id":1,"revision":3}}\n').err


def tar_of(*names):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name in names:
            archive.addfile(tarfile.TarInfo(name))
    return packed.getvalue()


def zip_of(name):
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr(name, "[]")
    return packed.getvalue()


CONSUL_SNAPSHOT = gzip.compress(tar_of("meta.json", "state.bin", "SHA256SUMS"))
ETCD_SNAPSHOT = (bytes(8) + b"\4" + bytes(7) + bytes.fromhex("edda0ced02")).ljust(8192, b"\0")
FOREIGN = [
    CONSUL_SNAPSHOT,
    gzip.compress(b"[]"),
    bz2.compress(b"[]"),
    lzma.compress(b"[]"),
    tar_of("keys.json"),
    zip_of("keys.json"),
    b"; mine\n[db]\nhost = a\n",
    "[db]\r\nhost = a\r\n".encode("utf-16"),
    b'title = "x"\n\n[db]\nhost = "a"\n',
    b'"ClusterID" : 14841639068965178418\n"MemberID" : 1\n',
    b"db:\n  host: a\n",
    b"# app\nexport DB_HOST=a\n",
    b"key;value\na;b\n",
    b"```json\n[]\n```",
    b"<html>",
    b'// mine\n{"a": 1}',
    b"Error querying Consul agent: refused\n",
]


def test_other_files_are_refused(ctl):
    path = pathlib.Path(ctl.directory, "file")
    for content in FOREIGN:
        assert re.search("(?s)import reads JSON.*(it is not JSON; unpack it|does not begin like JSON)", refusal(ctl, content))
        path.write_bytes(content)
        assert "a Holdfast backup: it has another format" in ctl("backup --verify file", 10).err
    path.write_bytes(ETCD_SNAPSHOT)
    assert "a snapshot of etcd" in refusal(ctl, ETCD_SNAPSHOT) and "a snapshot of etcd" in ctl("backup --verify file", 10).err
    assert "line 1 has something in the array" in ctl("import", 1, b"[db]\nhost = a\n").err
    assert "-w json" in refusal(ctl, b"/config/a\nblue\n") and "a directory" in refusal(ctl, b"", ".")
    ctl("put a b")
    ctl("backup own")
    ctl("export '' export")
    ctl("del a")
    assert "holdfastd --restore" in refusal(ctl, b"", "own")
    assert "holdfastctl import" in ctl("backup --verify export", 10).err


@pytest.mark.parametrize("shape", ["[{}]", "{}\n"], ids=["array", "lines"])
def test_entries_of_etcd_that_jq_has_changed_are_not_misread_in_silence(ctl, shape):
    def said(flags, **entry):
        return ctl(f"import {flags} -", stdin=shape.format(json.dumps({"key": b64("k"), "mod_revision": 2, **entry})).encode()).err

    assert "--keys-only" in said("") and "was not applied" in said("--format plain", value="prod")
    assert said("", value=b64("v")) == said("--format etcd") == ""


def test_an_export_of_the_past_invents_no_ttl(ctl):
    def ttls(options):
        records = map(json.loads, ctl(f"export --revision {revision} {options}").out.splitlines())
        return {r["key"]: "ttl" in r and round(int(r["ttl"].removesuffix("ms")) / 3600000) for r in records}

    changes = {"deleted": "del deleted", "permanent": "put permanent v", "shortened": "put --ttl 5m shortened w"}
    revision = [ctl.json(f"put --ttl 24h {key} v")["revision"] for key in ("kept", *changes)][-1]
    assert ttls("") == dict.fromkeys(("kept", *changes), 24)
    for key, change in changes.items():
        ctl(change)
        assert re.search(f'"{key}" had a TTL.*--unknown-ttl', ctl(f"export {key} file --revision {revision}", 1).err)
        assert not pathlib.Path(ctl.directory, "file").exists()
    assert ttls("--unknown-ttl 2h") == {"kept": 24} | dict.fromkeys(changes, 2)
    assert ttls("--unknown-ttl none") == {"kept": 24} | dict.fromkeys(changes, False)
    assert ttls("--unknown-ttl skip") == {"kept": 24}
    assert "not a time" in ctl("export --unknown-ttl never", 2).err


def test_an_export_of_the_present_outlasts_changes_of_its_keys(nodes):
    ctl, node = ready(nodes)
    for key in "a", "gone", "permanent":
        ctl(f"put --ttl 24h {key} v")

    def change_keys_meanwhile(count, answer):
        if count == 1:
            ctl("del gone"), ctl("put permanent w")
        return answer

    with Relay(node, change_keys_meanwhile) as relay:
        records = [json.loads(line) for line in ctl(f"export -e {relay.http}").out.splitlines()]
    assert [(r["key"], r.get("ttl")) for r in records[1:]] == [("gone", "1000ms"), ("permanent", None)]
