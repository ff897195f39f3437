"""holdfastctl import of what `consul kv export` writes, and flags in Holdfast's own exports."""

import base64
import json
import pathlib
import re

from ctl import ready

SEMAPHORE = 16210313421097356768
# The key has a brace and a quotation mark, which must not end its entry.
ENTRIES = [("a/", 0, b""), ('a/"}\\ café \U0001f600', 42, b"\0\xff"), ("a/max", 2**64 - 1, b"text"), ("a/z", SEMAPHORE, b"{}")]


def entries_of(entries):
    return [{"key": key, "flags": flags, "value": base64.b64encode(value).decode()} for key, flags, value in entries]


def export_of(entries, **how):
    return json.dumps(entries_of(entries), **{"indent": "\t", "ensure_ascii": False} | how) + "\n"


def take_all(ctl):
    """Returns all keys as entries, and deletes them."""
    records = map(json.loads, ctl("export").out.splitlines())
    ctl("del -p '' --all")
    return [(r["key"], int(r.get("flags", 0)), r["value"].encode() if "value" in r else base64.b64decode(r["value64"])) for r in records]


def check_saved_forms(ctl):
    export = export_of(ENTRIES)
    answer = [{"LockIndex": 0, "Key": e["key"], "Flags": e["flags"], "Value": e["value"] or None} for e in entries_of(ENTRIES)]
    for saved in (
        export.encode(),
        export.replace("\n", "\r\n").encode("utf-8-sig"),
        ("\r\n" + export.replace("\n", "\r\n")).encode(),
        export_of(ENTRIES, indent=None, sort_keys=True).replace(str(SEMAPHORE), "16210313421097357000").encode(),
        (export_of(ENTRIES[:2]) + "[]\n\ufeff" + export_of(ENTRIES[2:])).encode(),
        json.dumps(answer).encode(),
    ):
        assert ctl.json("import", stdin=saved) == {"keys": len(ENTRIES), "skipped": 0}
        assert take_all(ctl) == ENTRIES
    assert ctl.json("import", stdin=b"[]")["keys"] == 0
    for encoding in "utf-16", "utf-16-be", "utf-16-le", "utf-32":
        assert re.search("line 1 is not UTF-8.*iconv", ctl("import", 1, export.encode(encoding)).err)
    assert "line 2 has something in the array" in ctl("import", 1, export.replace("\t", "\u00a0").encode()).err


def check_own_exports(ctl):
    ctl("import", stdin=export_of(ENTRIES).encode())
    own = ctl("export").raw
    ctl("del -p '' --all")
    ctl("import", stdin=own + b'{"key":"old","value":"text","create":2,"modify":3,"version":2}\n{"key":"typed","value":"x","flags":7}')
    assert take_all(ctl) == [*ENTRIES, ("old", 0, b"text"), ("typed", 7, b"x")]
    ctl("import", stdin=b"[" + own.strip().replace(b"\n", b",") + b"]")
    assert take_all(ctl) == ENTRIES
    # It would be read with another value than it has.
    assert "line 1 may be a Consul entry" in ctl("import", 1, json.dumps(entries_of(ENTRIES)[1]).encode()).err


def check_mistakes(ctl):
    for rest, wanted in {
        b'{"key":"k","flags":0,"value":"plain"}]': 'entry 2, at line 3: .* base64.*key "k"',
        b'{"key":"k","flags":18446744073709552000,"value":""}]': "entry 2, .*flags must be an integer .* not 18446744073709552000",
        b'{"key":"k","flags":1e+17,"value":""}]': "entry 2, .*flags must be",
        b'{"key":"","value":""}]': "entry 2, .*needs a key",
        b'{"key":"k","valeu":""}]': 'entry 2, .*no member "valeu"',
        b'{"key":"k","value":"","namespace":"team"}]': "entry 2, .*has a namespace",
        b'{"key":"caf\xe9","value":""}]': "line 3 is not UTF-8",
        b'{"key":"k" "value":""}]': "entry 2, .*not JSON",
        b'{"key":"%s","value":""}]' % (b"k" * 5000): "entry 2: .*key",
        b'{"key":"k","val': "the entry at line 3 has no end",
        b"": "ends at line 3, before its array is closed",
        b"null]": "line 3 has something in the array that is not an object",
        b"] Error": "line 3 has text after the end",
    }.items():
        said = ctl("import --format consul", 1, b'[\r\n{"key":"good","value":""},\n' + rest).err
        assert re.search(wanted + ".*; 0 entries are imported", said)
    assert "line 1 is not UTF-8" in ctl("import", 1, "[\n\udc00]".encode("utf-16", "surrogatepass")).err
    assert take_all(ctl) == []


def check_a_mended_export_is_resumed(ctl):
    """It is one line that is longer than any line may be, as jq -c writes it."""
    entries = [(f"k{n:04}", n, b"v") for n in range(1100)]
    export = export_of(entries, indent=None).replace("}, ", "}," + " " * 16000)
    path = pathlib.Path(ctl.directory, "export.json")
    path.write_text(export.replace('"flags": 1050', '"flags": -1'))
    assert re.search("entry 1051, at line 1: .*; 1000 entries are imported", ctl("import export.json --resume mark", 1).err)
    ctl("del k0000")
    path.write_text(export)
    assert ctl.json("import export.json --resume mark")["keys"] == len(entries)
    assert take_all(ctl) == entries[1:]


def test_the_export_of_consul_is_imported(nodes):
    ctl, _ = ready(nodes)
    check_saved_forms(ctl)
    check_own_exports(ctl)
    check_mistakes(ctl)
    check_a_mended_export_is_resumed(ctl)
