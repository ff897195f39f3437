"""A nemesis that compacts and purges under load. The workloads must not notice, and no file may keep a compacted value."""

import contextlib
import os
import pathlib
import time
import uuid

import requests

from disk_nemeses import burst, insist
from nemeses import nemesis
from nodes import PATIENCE, wait_until
from transfers import ANSWER_SECONDS

COPIES = {"~secret/small": 1, "~secret/large": 100}  # of the secret: one value lies in its row, and one in a value file


def put_values(world, text):
    """Returns the revision."""
    batch = [{"put": {"key": key, "value": text * copies}} for key, copies in COPIES.items()]
    return insist(world.all, "POST", "/v1/batch", json=batch, headers={"Idempotency-Key": uuid.uuid4().hex})["revision"]


def files_with(node, secret):
    found = []
    for directory, _, names in os.walk(node.data):
        for path in (pathlib.Path(directory, name) for name in names):
            with contextlib.suppress(FileNotFoundError):  # the node has removed it meanwhile
                if path.is_file() and secret.encode() in path.read_bytes():
                    found.append(str(path))
    return found


def ask_admin(world, node, path, **fields):
    """Its answer; None if that is a reason to ask again."""
    with contextlib.suppress(requests.RequestException):
        answer = requests.post(node.url + path, headers=world.as_admin(), timeout=PATIENCE, **fields)
        assert answer.status_code in (200, 202, 410) or answer.status_code >= 500, f"{path} on {node.id}: {answer.text}"
        return answer.json() if answer.status_code in (200, 410) else None
    return None


def purge(world, node, revision, secret):
    def is_purged():
        answer = ask_admin(world, node, "/v1/purge")
        return answer and answer["purged"] >= revision

    wait_until(is_purged, f"the purge of {node.id}", ANSWER_SECONDS)
    assert not (found := files_with(node, secret)), f"{node.id} is purged, but a compacted value is in {found}"


def purge_a_secret(world, dice):
    secret = dice.randbytes(12).hex()
    put_values(world, secret)
    wait_until(lambda: all(files_with(node, secret) for node in world.all), "the secret in a file of each node")
    revision = put_values(world, "public")
    # 410: an earlier attempt has done it.
    wait_until(lambda: ask_admin(world, dice.choice(world.all), "/v1/compact", json={"revision": revision}), "the compaction")
    burst(lambda node: purge(world, node, revision, secret), world.all)


@nemesis("backup", goes_on=True, alone=True)
def compact_and_purge(world, dice, seconds):
    end = time.monotonic() + seconds
    for node in world.all:
        node.may_forget = True
    while time.monotonic() < end:
        purge_a_secret(world, dice)
