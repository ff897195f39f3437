"""The judge of the coverage can fail."""

import pytest

import shares


def lcov(source, *counts):
    return f"SF:/tree/{source}\n" + "".join(f"DA:{number},{count}\n" for number, count in enumerate(counts, 1)) + "end_of_record\n"


@pytest.mark.parametrize("text, blamed", [
    (lcov("worker/kv/a.c", 1, 1, 5, 0) + lcov("tests/a.c", 0), []),
    (lcov("worker/kv/a.c", 1, 0) + lcov("worker/kv/a.c", 0, 1), []),
    (lcov("worker/kv/a.c", 1, 1, 0), ["worker/kv"]),
    (lcov("worker/kv/a.c", 1, 1, 2**64 - 1), ["worker/kv"]),
    (lcov("worker/kv/a.c", *[1] * 99) + lcov("worker/kv/txn/b.c", 0), ["worker/kv/txn/b.c"]),
    (lcov("worker/kv/a.c", 1) + lcov("worker/api/new/a.c", 1), ["worker/api/new"]),
    ("", ["worker/kv"]),
])
def test_complaints(text, blamed):
    _, complaints = shares.judge(shares.read_lcov(text, "/tree"), {"worker/kv": 75})
    assert [complaint.partition(":")[0] for complaint in complaints] == blamed
