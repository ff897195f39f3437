"""Flags in spellings with which etcd starts, and the bytes and milliseconds that it reads in them."""

import re

from etcd_data import serving

UNITS = {"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "ms": 1, "s": 1000, "m": 60000, "h": 3600000}
QUOTA, REQUEST, HEARTBEAT, ELECTION, RETENTION = ("quota-backend-bytes", "max-request-bytes", "heartbeat-interval", "election-timeout",
                                                  "auto-compaction-retention")
OPTIONS = {QUOTA: "quota", REQUEST: "max_request_bytes", HEARTBEAT: "heartbeat", ELECTION: "election", RETENTION: "age"}
PROGRESS = "experimental-watch-progress-notify-interval"
LONGEST_ELECTION = f"--{ELECTION}=50000"
SPELLINGS = [
    (f"--{QUOTA}=0x40000000 --{REQUEST}=0o4000000 --{HEARTBEAT}=0b110010 --{ELECTION}=01750 --{RETENTION}=30m1h --log-level=INFO "
     "--bcrypt-cost=0", {QUOTA: 1 << 30, REQUEST: 1 << 20, HEARTBEAT: 50, ELECTION: 1000, RETENTION: 5400000}),
    (f"--{QUOTA}=+1_000_000_000 --{REQUEST}=0X_10_0000 --{RETENTION}=+2 --bcrypt-cost=17 --{PROGRESS}=.5s --client-cert-auth=F "
     "--metrics=none --", {QUOTA: 10**9, REQUEST: 1 << 20, RETENTION: 7200000}),
    (f"--{RETENTION}=.5h1800000000µs --bcrypt-cost=99 --log-level= --auth-token-ttl=0 --{PROGRESS}=-1s --max-txn-ops={2**64 - 1}",
     {RETENTION: 3600000}),
    (f"--{HEARTBEAT}=1 --{ELECTION}=5 --{QUOTA}={2**63 - 1} --log-level=WARN --bcrypt-cost=3 --auto-compaction-mode=", {}),
    (f"--{HEARTBEAT}=10000 {LONGEST_ELECTION} --{QUOTA}=-0x1", {HEARTBEAT: 10000, ELECTION: 50000}),
    (f"--log-level=DPanic --log-outputs=file:///dev/null --auth-token-ttl={2**64 - 1} --cors=https://b.example:1", {}),
]


def number(text):
    return sum(float(digits) * UNITS[unit] for digits, unit in re.findall(r"([\d.]+)([a-zA-Z]*)", str(text)))


def wait_for_start(node):
    """With the longest election timeout, the first leader may take a minute."""
    if LONGEST_ELECTION in node.command():
        node.wait_log("starting etcd server|consensus worker is ready")
    else:
        serving(node)
