"""Whatever the shape of a JSON file, holdfastctl needs only a small multiple of its size, and a refusal names the cause."""

import pathlib
import re
import subprocess

import pytest
from ctl import ready
from nodes import BUILD

MIB = 2**20
# What a command needs before it reads anything.
BASE_BYTES = 24 * MIB
TIMES_THE_FILE = 8


def many(item, size=6 * MIB):
    return b",".join([item] * (size // (len(item) + 1)))


def members(size=6 * MIB):
    return b",".join(b'"%x":1' % n for n in range(size // 10))


def run_within_memory(ctl, command, content, status):
    pathlib.Path(ctl.directory, "file").write_bytes(content)
    # The sanitizers reserve terabytes.
    limit = [] if BUILD.endswith("asan") else ["prlimit", f"--data={BASE_BYTES + TIMES_THE_FILE * len(content)}"]
    pipe = subprocess.PIPE
    process = subprocess.Popen([*limit, "holdfastctl", *command.split()], 0, None, pipe, pipe, pipe, env=ctl.env, cwd=ctl.directory)
    return ctl.finish(process, status)


# Each is made only when its test runs.
REFUSED = {
    "objects in a member": (lambda: b'{"then":[%s]}' % many(b"{}", 21 * MIB), 'member "then" would be one value of 22020097 bytes'),
    "arrays in a member": (lambda: b'{"a":[%s]}' % many(b"[]"), "too large|bytes"),
    "a mistake at the end": (lambda: b'{"a":[%s],\n}' % many(b"{}"), "line 2 .*no comma may follow"),
    "cut off": (lambda: b'{"a":[%s' % many(b"{}"), "cut off"),
    "deep objects": (lambda: b'{"a":' * MIB, "more than 2048 levels"),
    "deep arrays in a value": (lambda: b'[{"key":"a","value":%s%s}]' % (b"[" * MIB, b"]" * MIB), "more than 2048 levels"),
    "a value in a line": (lambda: b'{"key":"a","value":[%s]}\n' % many(b"{}"), "value must be a string"),
    "a value in an array": (lambda: b'[{"key":"a","value":[%s]}]' % many(b"{}"), "too large|bytes"),
    "another member of an entry": (lambda: b'[{"key":"a","value":"b","c":[%s]}]' % many(b"{}"), "JSON values .*the limit is 100"),
    "members of an entry": (lambda: b'{"key":"a","value":"b",%s}\n{}' % members(), "JSON values .*the limit is 100"),
    "a key": (lambda: b'[{"key":[%s],"value":"b"}]' % many(b"{}"), "JSON values .*the limit is 100"),
    "entries of etcd": (lambda: b'{"header":{"cluster_id":1},"kvs":[%s]}' % many(b"{}"), "no key has a value"),
    "one name again and again": (lambda: b"{%s}" % many(b'"":1'), 'duplicate name ""'),
    "many keys in a long folder": (lambda: b'{"a/b":1,"%s":{%s},"a":{"b":2}}' % (b"f" * 4000, members(MIB)), 'stand for the key "a/b"'),
    "many objects": (lambda: b"{}\n" * 2 * MIB, "several objects"),
    "an array of arrays": (lambda: b"[%s]" % many(b"[]"), "not an object"),
    "one long string": (lambda: b'{"key":"a","value":"%s"}' % (b"v" * 20 * MIB), "more than 16777216 bytes"),
}


@pytest.fixture(name="ctl")
def fixture_ctl(nodes):
    return ready(nodes)[0]


@pytest.mark.parametrize("shape", REFUSED)
def test_import_refuses_any_shape_within_little_memory(ctl, shape):
    make, cause = REFUSED[shape]
    assert re.search(cause, run_within_memory(ctl, "import file", make(), 1).err)
    assert ctl("list --count").out == "0\n"


def test_a_value_of_many_objects_is_imported_within_little_memory(ctl):
    value = b"[%s]" % many(b"{}", MIB - 9)
    for content in b'{"a":%s}' % value, b'[{"key":"a","value":%s}]' % value:
        run_within_memory(ctl, "import file", content, 0)
        assert ctl("get a").raw == value
        ctl("del a")


def test_a_huge_object_is_refused_before_it_is_read(ctl):
    with open(pathlib.Path(ctl.directory, "huge"), "wb") as sparse:
        sparse.write(b'{\n"a": "' + b"b" * 5000)
        sparse.truncate(2**30 + 1)
    assert "limited to 1 GiB" in run_within_memory(ctl, "import huge", b"", 1).err


@pytest.mark.parametrize("command, status, cause", [
    ("txn file", 1, "JSON objects and arrays, the limit is"),
    ("issuer set corp file", 2, "JSON values, the limit is 20000"),
    ("import --resume file /dev/null", 2, "not the position of this import"),
    ("export --resume file a/ out", 2, "not the position of this export"),
])
def test_other_commands_measure_their_json_too(ctl, command, status, cause):
    assert cause in run_within_memory(ctl, command, b'{"then":[%s]}' % many(b"{}", 2 * MIB), status).err
