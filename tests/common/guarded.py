"""What the tests of a cluster with access control share."""

import requests

from nodes import PATIENCE, bearer
from principals import Access
from under_load import leader_of, wait_equal


def guarded(cluster):
    """Switches access control on. Returns the Access, the leader and the followers."""
    leader = leader_of(cluster) if len(cluster) > 1 else cluster[0]
    access = Access(leader).switch(True)
    wait_equal(cluster)
    return access, leader, *(n for n in cluster if n is not leader)


def ask(node, token, line, body=None, once=None):
    """`line` is "METHOD /path", and `once` an Idempotency-Key."""
    method, path = line.split()
    return requests.request(method, node.url + path, json=body, headers=bearer(token) | {"Idempotency-Key": once}, timeout=PATIENCE)


def put(node, token, key="app/k"):
    """The status; 200 also for a new key."""
    status = ask(node, token, f"PUT /v1/kv/{key}", 1).status_code
    return 200 if status == 201 else status
