"""A client that writes while the nodes are upgraded."""

import itertools
import json
import threading

from either import UNANSWERED, request, wait_for
from verdict import unless

PAUSE_SECONDS = 0.005


class Load(threading.Thread):
    """Writes new keys through any node, and repeats each with its Idempotency-Key until it is acknowledged. Use it in `with`."""

    def __init__(self, group, auth):
        super().__init__(daemon=True)
        self.group, self.auth, self.acknowledged, self.wrong, self.ending = group, auth, {}, [], threading.Event()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.join()

    def run(self):
        for node in itertools.cycle(self.group):
            if self.ending.wait(PAUSE_SECONDS):
                return
            key = f"load/{len(self.acknowledged)}"
            try:
                status, _, body = request(node.http, "PUT", "/v1/kv/" + key, key, self.auth | {"Idempotency-Key": key})
            except UNANSWERED:
                continue
            if status < 300:
                self.acknowledged[key.encode()] = json.loads(body)["revision"]
            elif status < 503:
                self.wrong.append(f"a write got {status} {body}")

    def wait_more(self, count):
        wanted = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) > wanted, "more writes")

    def faults(self, keys):
        revisions = list(self.acknowledged.values())
        lost = [f"{key} was acknowledged at {revision}, and is {keys.get(key)}"
                for key, revision in self.acknowledged.items() if keys.get(key, ())[:4] != (key, revision, revision, 1)]
        return self.wrong + unless(revisions == sorted(set(revisions)), "revisions do not rise") + lost
