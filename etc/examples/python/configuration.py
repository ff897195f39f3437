#!/usr/bin/python3
"""Keeps a copy of all keys with a PREFIX, and prints it as a line of JSON whenever it has changed."""

import argparse
import base64
import json
import signal
import sys
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlencode

from client import Client, Refused

POLL_SECONDS = 10


def raw(record: dict[str, Any], name: str) -> bytes:
    """What is not UTF-8 comes as base64, under another name."""
    return base64.b64decode(record[name + "64"]) if name + "64" in record else (record[name] or "").encode()


def same_cluster(client: Client) -> dict[str, str]:
    """A revision has a meaning only in its own cluster, and a restore makes a new one."""
    return {"Holdfast-Cluster": client.cluster} if client.cluster else {}


def read_all(client: Client, prefix: str) -> tuple[dict[bytes, bytes], int]:
    """Returns the keys and their revision. All pages are read at that of the first."""
    keys: dict[bytes, bytes] = {}
    page = client.ask("GET", "/v1/kv?" + urlencode({"prefix": prefix}))
    while True:
        keys.update((raw(record, "key"), raw(record, "value")) for record in page["keys"])
        if not (after := raw(page, "next")):
            return keys, page["revision"]
        query = urlencode({"prefix": prefix, "after": after, "revision": page["revision"]})
        page = client.ask("GET", f"/v1/kv?{query}", headers=same_cluster(client))


def poll(client: Client, prefix: str, since: int) -> Any:
    """Waits for changes after a revision. Any node can answer, with whole revisions."""
    query = urlencode({"prefix": prefix, "since": since, "wait": f"{POLL_SECONDS}s"})
    return client.ask("GET", f"/v1/watch?{query}", headers=same_cluster(client), wait=POLL_SECONDS)


def follow(client: Client, prefix: str) -> Iterator[dict[bytes, bytes]]:
    """Yields the keys, now and after changes. It never shows a part of a transaction. A state may come twice."""
    while True:
        try:
            keys, revision = read_all(client, prefix)
            yield dict(keys)
            while True:
                answer = poll(client, prefix, revision)
                for event in answer["events"]:
                    if event["type"] == "put":
                        keys[raw(event, "key")] = raw(event, "value")
                    else:
                        del keys[raw(event, "key")]
                revision = answer["revision"]
                if answer["events"]:
                    yield dict(keys)
        except (Refused, TimeoutError) as error:
            if isinstance(error, Refused) and error.status != 410:  # compacted, or another cluster
                raise
            print(f"reading all keys again: {error}", file=sys.stderr, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", metavar="PREFIX")
    try:
        for keys in follow(Client(), parser.parse_args().prefix):
            # Apply your configuration here.
            texts = {key.decode(errors="backslashreplace"): value.decode(errors="backslashreplace") for key, value in keys.items()}
            print(json.dumps(texts, sort_keys=True), flush=True)
    except Refused as refusal:
        sys.exit(str(refusal))


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()
