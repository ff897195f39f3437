#!/usr/bin/python3
"""Elects one leader among all who run this with the same NAME. Only the leader can write the key NAME/result."""

import argparse
import signal
import sys
import time
from urllib.parse import quote

from client import Client, Refused


def campaign(client: Client, name: str, me: str, lease: str, ttl: int) -> int:
    """Waits for the lock, and returns its token. Each leader has a higher one than the last."""
    wait = min(ttl / 3, 60)
    request = {"lease": lease, "value": me, "wait": f"{wait * 1000:.0f}ms"}
    while True:
        try:
            return int(client.ask("POST", f"/v1/locks/{quote(name)}", request, wait=wait)["token"])
        except Refused as refusal:
            if refusal.code != "held":
                raise
        client.renew(lease)


def lead(client: Client, name: str, me: str, lease: str, token: int, interval: float) -> None:
    """Works until a request fails."""
    fence = {"Holdfast-Fence": f"{quote(name)}={token}"}
    while True:
        client.renew(lease)
        time.sleep(interval)  # Your work goes here, in steps of at most a third of the time to live.
        # This process may have been paused, and deposed meanwhile. Then the cluster refuses the write, because of the fence.
        client.ask("POST", "/v1/txn", {"then": [{"put": {"key": f"{name}/result", "value": f"{me} {token}"}}]}, fence)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", metavar="NAME")
    parser.add_argument("me", metavar="CANDIDATE", help="what others see of this one, such as its address")
    parser.add_argument("--ttl", type=int, default=15, help="the seconds after which a dead leader is replaced")
    parser.add_argument("--interval", type=float, default=1, help="the seconds between two writes")
    options = parser.parse_args()
    client = Client(patience=options.ttl)
    while True:
        try:
            with client.lease(options.ttl) as lease:
                token = campaign(client, options.name, options.me, lease, options.ttl)
                print(f"leading with token {token}", flush=True)
                lead(client, options.name, options.me, lease, token, options.interval)
        except (Refused, TimeoutError) as error:
            if isinstance(error, Refused) and error.code not in ("fence", "no_lease"):
                sys.exit(str(error))
            print(f"not leading: {error}", flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main()
