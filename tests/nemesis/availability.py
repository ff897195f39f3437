"""How long it takes, once all is healed, until every kind of request succeeds on every node."""

import concurrent.futures
import time
import uuid

import requests

from nodes import bearer

LIMIT_SECONDS = 60  # beyond this it has failed; within 10 s is what is wanted, on a machine that has the time
TRY_SECONDS = 2
READY = ("readyz", "GET", "/readyz", {}, None)


def kinds(node):
    """(name, method, path, headers, body), in an order in which each can succeed."""
    key = f"available/{node.id}/{uuid.uuid4().hex}"
    value = f"/v1/kv/{key}"
    batch = f'[{{"put":{{"key":"{key}/1","value":"1"}}}},{{"delete":{{"key":"{key}/1"}}}}]'
    return [
        ("put", "PUT", value, {}, "1"),
        ("put with a token", "PUT", value, {"Idempotency-Key": key}, "2"),
        ("get", "GET", value, {}, None),
        ("get at level leader", "GET", value + "?level=leader", {}, None),
        ("get at level stale", "GET", value + "?level=stale", {}, None),
        ("list", "GET", f"/v1/kv?prefix={key}", {}, None),
        ("batch", "POST", "/v1/batch", {"Content-Type": "application/json"}, batch),
        ("put on condition", "PUT", value + "/2", {"If-None-Match": "*"}, "3"),
        ("delete", "DELETE", value, {}, None),
        ("status", "GET", "/v1/status", {}, None),
    ]


def succeeds(node, method, path, headers, body):
    try:
        answer = requests.request(method, node.url + path, headers=bearer() | headers, data=body, timeout=TRY_SECONDS)
    except requests.RequestException:
        return False
    # A try that was not answered may have created the key: the next one finds it there.
    return answer.ok or (answer.status_code == 412 and "If-None-Match" in headers)


def is_ready(node):
    return succeeds(node, *READY[1:])


def wait_success(node, kind, since, when):
    name, *request = kind
    while not succeeds(node, *request):
        if time.monotonic() > since + LIMIT_SECONDS:
            raise AssertionError(f"{name} on {node.id} does not succeed within {LIMIT_SECONDS} s {when}")
        time.sleep(0.05)


def wait_served(node, since, when):
    for kind in kinds(node):
        wait_success(node, kind, since, when)


def wait_for(node, since):
    """The seconds after `since` at which it has served all kinds, and is ready."""
    wait_served(node, since, "after all is healed")
    wait_success(node, READY, since, "after all is healed")
    return time.monotonic() - since


def measure(world, since):
    """The seconds that it took until all succeeded on all nodes."""
    with concurrent.futures.ThreadPoolExecutor(len(world.all)) as pool:
        return max(pool.map(lambda node: wait_for(node, since), world.all))
