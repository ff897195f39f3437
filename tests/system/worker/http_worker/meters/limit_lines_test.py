"""The log names the limit that has held or refused a request."""

import contextlib
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from api_client import Api
from etcd_peer import Client
from memory_budget_test import begin
from metric_text import scrape
from nodes import PATIENCE, wait_until
from raw_http import ask, get, put, read_answer
from under_load import leader_of

LARGE = put("/v1/kv/large", bytes(1400000))
# How long a test lets a limit hold a request. On a busy machine the rest may take ten times as long, and then the line rightly names
# no limit. So each test repeats its requests until one was slow mainly for the limit.
HOLD_SECONDS = 0.2


def start(nodes, **options):
    node = nodes.node(**{"http_workers": 1, "log_slow": "100ms", "limits_request": "10m"} | options).start()
    Api(node)("PUT /v1/kv/first", "x", 201)
    return node


def status_of(stack, s):
    return read_answer(stack.enter_context(s.makefile("rb")))[0]


def wait_metric(node, name, least):
    wait_until(lambda: scrape(node).value("holdfast_" + name) >= least, name)


def repeat_until_blamed(node, hold, route, limit):
    line = rf"was slow method=\w+ route={re.escape(route)} .* total=([\d.]+)ms .* limit={limit} held=([\d.]+)ms\n"

    def is_blamed():
        with contextlib.ExitStack() as stack:
            hold(stack)
        return re.search(line, node.log())

    total, held = map(float, wait_until(is_blamed, f"a line that names {limit}").groups())
    assert 0 < held <= total


def wait_refusal(node, limit, client="127.0.0.1", principal=None):
    named = f' principal="{principal}"' if principal else r'(?: principal="\w+")?'
    node.wait_log(rf'a request was refused method=\S+ route=\S+ client="{client}" unlogged=0 limit={limit}{named}\n')


@pytest.mark.parametrize("route", ["/v1/kv/*", "/etcdserverpb.KV/Put"])
def test_a_body_that_waits_for_room(nodes, route):
    # So long that the put is slow only if the time counts in which it was unread.
    slow_seconds = 3
    node = start(nodes, limits_memory="16MiB", http_body_timeout="10m", log_slow=f"{slow_seconds}s")
    client = Client(node.http)

    def hold(stack):
        wait_until(lambda: scrape(node).value("holdfast_memory_body_bytes") == 0, "all room to be free")
        first = begin(stack, node, LARGE[:1000], source="127.0.0.1")
        wait_metric(node, "memory_body_bytes", 1)
        if route == "/v1/kv/*":
            second = stack.enter_context(ThreadPoolExecutor()).submit(ask, node, LARGE)
        else:
            second = client.methods["Put"].future(pb.PutRequest(key=b"large", value=bytes(1400000)), timeout=PATIENCE)
        wait_metric(node, "memory_waiting", 1)
        time.sleep(slow_seconds + HOLD_SECONDS)
        first.close()
        second.result()

    repeat_until_blamed(node, hold, route, "body_memory")


def test_a_request_behind_a_full_queue_to_the_consensus_worker(nodes):
    node = start(nodes, limits_memory="256MiB")

    def hold(stack):
        pool = stack.enter_context(ThreadPoolExecutor(9))
        node.signal(signal.SIGSTOP, "consensus")
        stack.callback(node.signal, signal.SIGCONT, "consensus")
        for _ in range(8):
            pool.submit(ask, node, LARGE)
        wait_metric(node, "http_waiting_bytes", (8 << 20) + 1)
        pool.submit(ask, node, get("/v1/kv/first"))
        time.sleep(HOLD_SECONDS)

    repeat_until_blamed(node, hold, "/v1/kv/*", "request_queue")


def test_a_password_behind_others(nodes):
    node = start(nodes, access_bcrypt_cost=10, log_slow="10ms")

    def add_user(name):
        return requests.post(node.url + "/v3/auth/user/add", json={"name": name, "password": "secret"}, timeout=PATIENCE)

    def hold(stack):
        names = [f"u{time.monotonic_ns()}-{i}" for i in range(4)]
        assert {answer.status_code for answer in stack.enter_context(ThreadPoolExecutor(4)).map(add_user, names)} == {200}

    repeat_until_blamed(node, hold, "/v3/auth/user/add", "bcrypt")


def test_writes_behind_a_full_pipeline(nodes):
    """Beside a modest client, only the first of the large writes are proposed. No majority takes those."""
    cluster = nodes.cluster(2, http_workers=1, log_slow="100ms", raft_election="3s")
    request = put("/v1/kv/a?timeout=400ms", bytes(500000))

    def is_blamed():
        leader = leader_of(cluster)
        follower = next(node for node in cluster if node is not leader)
        with contextlib.ExitStack() as stack:
            status_of(stack, begin(stack, leader, put("/v1/kv/modest", b"x")))
            follower.freeze()
            stack.callback(follower.thaw)
            list(stack.enter_context(ThreadPoolExecutor(6)).map(ask, [leader] * 6, [request] * 6))
        return re.search(r"was slow method=PUT .* status=504 .* limit=pipeline held=", leader.log()) and leader

    wait_refusal(wait_until(is_blamed, "a line that names the pipeline"), "pipeline")


def test_a_request_that_no_limit_has_held_blames_none(nodes):
    node = start(nodes)
    assert ask(node, get("/v1/kv/a?min_revision=1000&timeout=200ms"))[0] == 504
    node.wait_log(r"was slow method=GET .* status=504 .* unlogged=0\n")
    assert ask(node, put("/v1/kv/" + "k" * 5000, b""))[0] == 414
    assert "limit=" not in node.log()


def test_a_quota(nodes):
    node = start(nodes)
    Api(node)("PUT /v1/quotas/closed/", {"max_keys": 0}, 201)
    wait_until(lambda: ask(node, put(f"/v1/kv/closed/{time.monotonic_ns()}", b"x"))[0] == 413, "the quota to refuse")
    wait_refusal(node, "quota")


def test_refusals_do_not_flood_the_log(nodes):
    node = start(nodes, limits_requests=2)
    begun = time.monotonic()
    with contextlib.ExitStack() as stack:
        def is_full():
            begin(stack, node, get("/v1/kv/a?min_revision=1000&level=stale"), source="127.0.0.1")
            return {ask(node, get("/v1/kv/first"))[0] for _ in range(20)} == {503}

        wait_until(is_full, "reads that wait to fill the limit")
    wait_refusal(node, "requests")
    assert node.log().count("limit=requests\n") <= 2 * (1 + (time.monotonic() - begun) // 60)


def test_a_rate(nodes):
    node = start(nodes, limits_principal_requests=1)
    wait_until(lambda: 429 in [ask(node, get("/v1/kv/first"))[0] for _ in range(3)], "a refusal")
    wait_refusal(node, "principal_requests", principal="anonymous")


def test_too_many_connections_of_an_address(nodes):
    node = start(nodes, limits_address_connections=2)
    with contextlib.ExitStack() as stack:
        assert [status_of(stack, begin(stack, node, get("/livez"))) for _ in range(2)] == [200, 200]
        assert status_of(stack, begin(stack, node, b"")) == 429
    wait_refusal(node, "address_connections", "127.0.0.2")


def test_a_client_that_loses_a_connection_to_another(nodes):
    node = nodes.node(http_workers=1, http_connections_max=8).start()
    with contextlib.ExitStack() as stack:
        assert [status_of(stack, begin(stack, node, get("/livez"))) for _ in range(8)] == [200] * 8
        assert status_of(stack, begin(stack, node, b"")) == 503
        wait_refusal(node, "connections", "127.0.0.2")
        assert ask(node, get("/livez"))[0] == 200
        node.wait_log(r'a client was cut off client="127.0.0.2" limit=connections\n')
