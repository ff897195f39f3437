"""What access control costs: for each request, and for a bystander while a stranger guesses tokens."""

import concurrent.futures
import os
import statistics
import time

from machine import Cluster, cpu_seconds, fill, show_machine  # first: the path of tests/common comes with it
from tls import KEYS, measure

from api_client import Api
from guesser import guess
from issuers import pod_token
from nodes import TOKEN
from principals import Access
from under_load import Load, leader_of

PRINCIPALS = (10, 10000)
CONNECTIONS = 64
GUESSES = 1000  # a second


def compare(cluster, access, token, what, rounds):
    """The same processes serve both, in alternating order. While access is off, the client shows no token."""
    seen = {False: [], True: []}
    for i in range(rounds):
        for on in (i % 2 == 0, i % 2 == 1):
            access.switch(on)
            os.environ[TOKEN] = token if on else ""
            seen[on].append(measure(cluster, what, CONNECTIONS, 1))
    return ratios_of(seen)


def compare_jwt(cluster, token, jwt, connections, rounds):
    """Gets with a permanent token, and with a JWT that the node has seen before."""
    seen = {False: [], True: []}
    for i in range(rounds):
        for with_jwt in (i % 2 == 0, i % 2 == 1):
            os.environ[TOKEN] = jwt if with_jwt else token
            seen[with_jwt].append(measure(cluster, "get", connections, 1))
    return ratios_of(seen)


def show_jwt(cluster, access, token, rounds):
    definition, jwt = pod_token("bench")
    Api(leader_of(cluster.all), access.admin)("PUT /v1/issuers/pods", definition, 201)
    print(f"\nthe same for a token and a JWT of {len(jwt)} bytes, by connections")
    for connections in 1, CONNECTIONS:
        print(f"get{connections:12}{compare_jwt(cluster, token, jwt, connections, rounds)}", flush=True)


def ratios_of(seen):
    line = ""
    for off, on in zip(zip(*seen[False]), zip(*seen[True])):
        low, middle, high = statistics.quantiles([b / a for a, b in zip(off, on)], method="inclusive")
        line += f"{statistics.median(off):10.1f}{statistics.median(on):10.1f}{middle:8.3f} ({low:.2f}-{high:.2f})"
    return line


def show_guessing(cluster, token, seconds):
    node = leader_of(cluster.all)
    print(f"\n{'a client with 200 reads/s':30}{'p50':>8}{'p99':>8}  ms  failed  CPU %  answers to the guesses")
    for name, rate, addresses in (("alone", 0, 1), ("guesses from 1 address", GUESSES, 1), ("guesses from 250 addresses", GUESSES, 250)):
        load = Load(cluster.nodes, [node], *"--connections 1 --rate 200 --reads 100 --keys 1 --prefix bench/".split(), history=False)
        before, began = sum(map(cpu_seconds, cluster.all)), time.monotonic()
        answers = guess(node, token, rate, seconds, addresses)
        cpu = (sum(map(cpu_seconds, cluster.all)) - before) * 100 / (time.monotonic() - began)
        f = load.stop()["reads"]
        print(f"{name:30}{f['p50_us'] / 1000:8.2f}{f['p99_us'] / 1000:8.2f}{f['failed'] + f['unknown']:12}{cpu:7.0f}  {dict(answers)}", flush=True)


def bench_access(rounds, seconds):
    with Cluster() as cluster, concurrent.futures.ThreadPoolExecutor(16) as pool:
        show_machine(cluster.nodes.directory)
        fill(leader_of(cluster.all), 0, KEYS)
        access = Access(leader_of(cluster.all))
        token, made = access.principal("bench", "bench/"), 3
        print(f"\nmedians of {rounds} rounds of a second, {CONNECTIONS} connections; CPU in us for a request")
        print(f"{'principals':>15}{'off/s':>10}{'on/s':>10}{'ratio (quartiles)':>20}{'off CPU':>10}{'on CPU':>10}{'ratio (quartiles)':>20}")
        for count in PRINCIPALS:
            made += len(list(pool.map(lambda i: access.principal(f"p{i}", f"p{i}/"), range(made, count))))
            for what in ("put", "get"):
                print(f"{what}{count:12}{compare(cluster, access, token, what, rounds)}", flush=True)
        access.switch(True)
        show_jwt(cluster, access, token, rounds)
        os.environ[TOKEN] = token
        show_guessing(cluster, token, seconds)
