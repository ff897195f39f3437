#!/usr/bin/python3
"""Elects one leader among all who run this with the same NAME. Only the leader can write the key NAME/result."""

import argparse
import signal
import time

from etcd3 import Transactions

from cluster import Cluster, Lost

TXN = Transactions()


def campaign(cluster: Cluster, name: str, me: str, lease: int, ttl: int) -> int:
    """Waits until NAME/leader has our lease, and returns the revision that created it. Each leader has a higher one than the last."""
    key = f"{name}/leader"
    while True:
        cluster.call(lambda etcd: etcd.transaction([TXN.create(key) == 0], [TXN.put(key, me, lease)], []))
        # The key decides, not the transaction: an attempt whose answer was lost may have won.
        found = cluster.call(lambda etcd: etcd.get_response(key))
        if found.kvs and found.kvs[0].lease == lease:
            return int(found.kvs[0].create_revision)
        if found.kvs:
            next(cluster.watch(key.encode(), b"", found.header, ttl / 3), None)
        cluster.renew(lease)


def lead(cluster: Cluster, name: str, me: str, lease: int, token: int, interval: float) -> None:
    """Works until a request fails."""
    fence = [TXN.create(f"{name}/leader") == token]
    while True:
        cluster.renew(lease)
        time.sleep(interval)  # Your work goes here, in steps of at most a third of the time to live.
        # This process may have been paused, and deposed meanwhile. Then the cluster does not write, because of the fence.
        written, _ = cluster.call(lambda etcd: etcd.transaction(fence, [TXN.put(f"{name}/result", f"{me} {token}")], []))
        if not written:
            raise Lost("the fence has failed; nothing was written")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", metavar="NAME")
    parser.add_argument("me", metavar="CANDIDATE", help="what others see of this one, such as its address")
    parser.add_argument("--ttl", type=int, default=15, help="the seconds after which a dead leader is replaced")
    parser.add_argument("--interval", type=float, default=1, help="the seconds between two writes")
    options = parser.parse_args()
    cluster = Cluster(patience=options.ttl)
    while True:
        try:
            with cluster.lease(options.ttl) as lease:
                token = campaign(cluster, options.name, options.me, lease, options.ttl)
                print(f"leading with token {token}", flush=True)
                lead(cluster, options.name, options.me, lease, token, options.interval)
        except (Lost, TimeoutError) as error:
            print(f"not leading: {error}", flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()
