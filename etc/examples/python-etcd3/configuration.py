#!/usr/bin/python3
"""Keeps a copy of all keys with a PREFIX, and prints it as a line of JSON whenever it has changed."""

import argparse
import json
import signal
import sys
from collections.abc import Iterator

from etcd3.utils import increment_last_byte

from cluster import Cluster, Lost

WATCH_SECONDS = 20  # a node that hangs is noticed after twice that


def follow(cluster: Cluster, prefix: bytes) -> Iterator[dict[bytes, bytes]]:
    """Yields the keys, now and after changes. It never shows a part of a transaction. A state may come twice."""
    start, end = (prefix, increment_last_byte(prefix)) if prefix else (b"\0", b"\0")
    while True:
        try:
            found = cluster.call(lambda etcd: etcd.get_range_response(start, end))
            keys, position = {record.key: record.value for record in found.kvs}, found.header
            yield dict(keys)
            while True:
                for response in cluster.watch(start, end, position, WATCH_SECONDS):
                    for event in response.events:
                        if event.type == event.PUT:
                            keys[event.kv.key] = event.kv.value
                        else:
                            del keys[event.kv.key]
                    # The header may be ahead of the events. Without events, it reports progress.
                    position.revision = response.events[-1].kv.mod_revision if response.events else response.header.revision
                    if response.events:
                        yield dict(keys)
        except (Lost, TimeoutError) as error:
            print(f"reading all keys again: {error}", file=sys.stderr, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", metavar="PREFIX")
    for keys in follow(Cluster(), parser.parse_args().prefix.encode()):
        # Apply your configuration here.
        texts = {key.decode(errors="backslashreplace"): value.decode(errors="backslashreplace") for key, value in keys.items()}
        print(json.dumps(texts, sort_keys=True), flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()
