"""holdfastctl import of etcdctl's JSON and plain JSON, and what it and its relatives say about other files."""

import base64
import bz2
import gzip
import io
import json
import lzma
import pathlib
import tarfile
import zipfile

import pytest
from ctl import ready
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
        assert imported(ctl, pairs(keys)) == imported(ctl, keys) == keys
    assert imported(ctl, b'[{"Key":"a","Value":1.10},{"key":"b","value":{"c": [1, "x y"]}}]') == {"a": "1.10", "b": '{"c":[1,"x y"]}'}
    nested = '{\r\n"db": {"id": 14776847366731570247, "on": true, "to": [1, 2], "a\\"": {"b": null}}, "c/": {"d": {}}\r\n}'
    wanted = {"db/id": "14776847366731570247", "db/on": "true", "db/to": "[1,2]", 'db/a"/b': "", "c/d": "{}"}
    assert imported(ctl, nested.encode()) == imported(ctl, nested.encode("utf-16")) == wanted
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
    assert "--limit" in ctl("import", stdin=json.dumps(answer | {"more": True}).encode()).err


def test_a_doubt_about_base64_is_settled_by_the_user(ctl):
    keys = {"/config/a": "first value", "/config/b": "second value"}
    bare = pairs(keys, b64, b64)
    assert "--format etcd" in refusal(ctl, bare) and imported(ctl, bare, "--format etcd") == keys
    lines = "\n".join(map(json.dumps, bare)).encode()
    assert imported(ctl, lines, "--format etcd") == keys
    assert "key64 and value64" in ctl("import", stdin=lines).err and take_all(ctl)[0][0] == b64("/config/a")

    mixed = {"color": "light blue", "secret": b64("a secret")}
    assert "--format plain" in refusal(ctl, pairs(mixed)) and imported(ctl, pairs(mixed), "--format plain") == mixed
    assert "--format plain" in refusal(ctl, [{"key": "a", "flags": 0, "value": ""}, {"key": "b", "value": "light blue"}])
    assert imported(ctl, pairs(keys, str, b64)) == imported(ctl, pairs(keys, str, b64), "--format consul") == keys


def stored_with_remark(ctl, entries, options=""):
    err = ctl("import " + options, stdin=json.dumps(entries).encode()).err
    return [value for _, _, value in take_all(ctl)], err


def test_an_array_of_consul_needs_no_flags(ctl):
    word, token = base64.b64decode("blue"), bytes(range(130, 178))
    for values in ([b"0.5"], [b"db.example.com", b"1.0"], [b"a b", b"", b"[]\n"], ["\u00e9t\u00e91".encode()],
                   [token], [token, b"1.0"], [base64.b64decode("q8tZ"), b"\0\1\2", b"secret!"]):
        entries = [{"key": f"k{n}", "value": base64.b64encode(value).decode()} for n, value in enumerate(values)]
        stored, remark = stored_with_remark(ctl, entries)
        assert stored == values and "read as base64" in remark and "--format plain" in remark
        assert stored_with_remark(ctl, entries, "--format plain") == ([entry["value"].encode() for entry in entries], "")
    stored, remark = stored_with_remark(ctl, [{"key": "a", "flags": 0, "value": ""}, {"key": "b", "value": "blue"}])
    assert stored == [b"", word] and "--format plain" in remark


def test_words_that_are_valid_base64_are_kept_with_a_remark(ctl):
    for values in (["blue"], ["file"], ["disk"], ["AAEC"], ["true", "MC41"],
                   ["3600"], ["1500", "2500"], ["36003600"], ["ext4"], ["x509"], ["w500"]):
        entries = [{"key": f"k{n}", "value": value} for n, value in enumerate(values)]
        stored, remark = stored_with_remark(ctl, entries)
        assert stored == [value.encode() for value in values] and "kept as they are written" in remark and "--format consul" in remark
        assert stored_with_remark(ctl, entries, "--format consul") == ([base64.b64decode(value) for value in values], "")
    stored, remark = stored_with_remark(ctl, pairs({"a": "MC41", "b": "no base64"}))
    assert stored == [b"MC41", b"no base64"] and "1 of 2 values may be base64, but are kept" in remark
    assert stored_with_remark(ctl, pairs({"a": "blue", "b": "no base64"})) == ([b"blue", b"no base64"], "")


def test_a_number_or_a_word_beside_an_encoded_value_is_refused(ctl):
    for value in "8080", "3600", "36003600", "blue", "ext4", "INFO", "ReadOnly", "/tmp":
        assert "--format plain" in refusal(ctl, pairs({"a": value, "b": b64("a secret")})), value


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
FOREIGN = {
    CONSUL_SNAPSHOT: "a Consul snapshot",
    ETCD_SNAPSHOT: "a snapshot of etcd",
    gzip.compress(b"[]"): "gzip -dc",
    bz2.compress(b"[]"): "bzip2",
    lzma.compress(b"[]"): "xz",
    tar_of("keys.json"): "a tar archive",
    zip_of("keys.json"): "a zip archive",
    b"; mine\n[db]\nhost = a\n": "INI",
    "[db]\r\nhost = a\r\n".encode("utf-16"): "INI",
    b'title = "x"\n\n[db]\nhost = "a"\n': "TOML",
    b'"ClusterID" : 14841639068965178418\n"MemberID" : 1\n': "again with -w json",
    b"db:\n  host: a\n": "YAML",
    b"# app\nexport DB_HOST=a\n": ".env",
    b"key;value\na;b\n": "CSV",
    b"```json\n[]\n```": "Markdown",
    b"<html>": "XML or HTML",
    b'// mine\n{"a": 1}': "JSON with comments",
    b"Error querying Consul agent: refused\n": "an error message",
}


def test_other_files_are_named(ctl):
    path = pathlib.Path(ctl.directory, "file")
    for content, name in FOREIGN.items():
        assert name in refusal(ctl, content)
        path.write_bytes(content)
        assert name in ctl("backup --verify file", 10).err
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


def test_an_export_of_the_past_names_the_ttls_that_it_cannot_know(ctl):
    revision = [ctl.json(f"put --ttl 24h {key} v")["revision"] for key in ("kept", "deleted", "permanent")][-1]
    assert ctl(f"export --revision {revision}").err == ""
    ctl("del deleted"), ctl("put permanent v")
    assert "2 keys had a TTL that is no longer known" in ctl(f"export --revision {revision}").err
