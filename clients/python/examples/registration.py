"""registration.py KEY ADDRESS: keeps a service's address in a key for as long as this program runs."""

import signal
import sys
import time

import holdfast

key, address = sys.argv[1:]
signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # so that the blocks end, and revoke the lease
with holdfast.Client() as db:
    while True:
        try:
            with db.lease(ttl=10) as lease:
                db.put(key, address, lease=lease)
                print("registered", flush=True)
                lease.lost.wait()
        except (holdfast.LostError, holdfast.UnavailableError) as error:
            print(error, file=sys.stderr)
            time.sleep(1)
