#!/usr/bin/python3
"""Keeps a KEY with a VALUE for as long as this process lives. Others find all instances by following the key's prefix."""

import argparse
import signal
import time

from cluster import Cluster, Lost


def stay_registered(cluster: Cluster, key: str, value: str, lease: int, interval: float) -> None:
    """Works until a request fails. It also puts the key back if somebody has deleted or overwritten it."""
    while True:
        _, record = cluster.call(lambda etcd: etcd.get(key))
        if record is None or record.lease_id != lease:
            cluster.call(lambda etcd: etcd.put(key, value, lease))
            print("registered", flush=True)
        time.sleep(interval)  # Check the health of your service here, and leave if it fails.
        cluster.renew(lease)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("key", metavar="KEY", help="one for each instance, such as services/web/a")
    parser.add_argument("value", metavar="VALUE", help="such as its address")
    parser.add_argument("--ttl", type=int, default=15, help="the seconds after which the key of a dead instance goes")
    parser.add_argument("--interval", type=float, help="the seconds between two renewals; by default a third of that")
    options = parser.parse_args()
    cluster = Cluster(patience=options.ttl)
    while True:
        try:
            with cluster.lease(options.ttl) as lease:
                stay_registered(cluster, options.key, options.value, lease, options.interval or options.ttl / 3)
        except (Lost, TimeoutError) as error:
            print(f"not registered: {error}", flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()
