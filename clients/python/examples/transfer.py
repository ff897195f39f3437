"""transfer.py SOURCE TARGET AMOUNT: moves an amount between two different keys, without losing a concurrent change."""

import sys

import holdfast
from holdfast import Compare, Get, Put

changes = {sys.argv[1]: -int(sys.argv[3]), sys.argv[2]: int(sys.argv[3])}
with holdfast.Client() as db:
    while True:
        entries = dict(zip(changes, db.txn([], [Get(key) for key in changes]).entries))
        unchanged = [Compare(key, "revision", "=", old.revision if old else 0) for key, old in entries.items()]
        puts = [Put(key, str((int(old.value) if old else 0) + changes[key])) for key, old in entries.items()]
        if db.txn(unchanged, puts).succeeded:
            break
