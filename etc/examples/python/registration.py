#!/usr/bin/python3
"""Keeps a KEY with a VALUE for as long as this process lives. Others find all instances by following the key's prefix."""

import argparse
import signal
import sys
import time

from client import Client, Refused


def stay_registered(client: Client, key: str, value: str, lease: str, interval: float) -> None:
    """Works until a request fails. It also puts the key back if somebody has deleted or overwritten it."""
    while True:
        record = client.ask("POST", "/v1/txn", {"then": [{"get": {"key": key}}]})["results"][0]
        if record.get("lease") != lease:
            client.ask("POST", "/v1/txn", {"then": [{"put": {"key": key, "value": value, "lease": lease}}]})
            print("registered", flush=True)
        time.sleep(interval)  # Check the health of your service here, and leave if it fails.
        client.renew(lease)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("key", metavar="KEY", help="one for each instance, such as services/web/a")
    parser.add_argument("value", metavar="VALUE", help="such as its address")
    parser.add_argument("--ttl", type=int, default=15, help="the seconds after which the key of a dead instance goes")
    parser.add_argument("--interval", type=float, help="the seconds between two renewals; by default a third of that")
    options = parser.parse_args()
    client = Client(patience=options.ttl)
    while True:
        try:
            with client.lease(options.ttl) as lease:
                stay_registered(client, options.key, options.value, lease, options.interval or options.ttl / 3)
        except (Refused, TimeoutError) as error:
            if isinstance(error, Refused) and error.code != "no_lease":
                sys.exit(str(error))
            print(f"not registered: {error}", flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()
