"""A client that overwrites values of both kinds, those in the btree and those in value files, and knows every revision."""

import contextlib
import os
import random

import requests

from nodes import PATIENCE, wait_until
from past import Model, body_of, list_at, steps_of
from under_load import metric_of

PREFIX = "v/"
CHANGES = 20  # of a revision
SIZES = (100, 127, 128, 1000, 1000, 5000)
SMALL_FILES = {"log_segment": "256KiB", "state_cache": "4MiB"}
FILE_BYTES = 64 * 1024  # of a value file, with these options


class Overwrites(Model):
    """The only client that writes. All keys exist from revision `first` on, and `last` is the newest one."""

    def __init__(self, node, keys=200, sizes=SIZES):
        super().__init__()
        self.dice, self.sizes = random.Random(1), sizes
        self.keys = [f"{PREFIX}{i:04}" for i in range(keys)]
        for at in range(0, keys, CHANGES):
            self.write(node, self.keys[at : at + CHANGES])
        self.first = self.last

    def commit(self, node, changes):
        # With a token, the node itself repeats a write whose leader has changed.
        token = {"Idempotency-Key": f"v{len(self.changes)}"}
        answer = requests.post(node.url + "/v1/batch", json=steps_of(changes), headers=token, timeout=PATIENCE)
        self.last = body_of(answer)["revision"]
        self.note(self.last, changes)

    def write(self, node, keys):
        sizes = (self.dice.choice(self.sizes) for _ in keys)
        self.commit(node, {key: self.dice.randbytes(size).hex()[:size] for key, size in zip(keys, sizes)})

    def churn(self, node, revisions=10):
        for _ in range(revisions):
            self.write(node, self.dice.sample(self.keys, CHANGES))

    def churn_until_moved(self, node, at=None):
        """Until the collector of `at`, or else of the node, has moved the values of a file."""
        enough = metric_of(at or node, "value_moved_bytes_total") + FILE_BYTES
        wait_until(lambda: self.churn(node) or metric_of(at or node, "value_moved_bytes_total") > enough, "values to be moved")

    def expect(self, node, revision, **query):
        assert list_at(node, PREFIX, revision, **query) == self.at(revision)


def bytes_on_disk(node):
    """Of its value files."""
    size = 0
    for path in node.value_files():
        with contextlib.suppress(FileNotFoundError):
            size += os.path.getsize(path)
    return size
