"""The HTTP API of one node, its metrics and its OpenAPI document."""

import json

import first_routes
import later_routes
from answers import Record, on_both
from either import by_holdfastd, many_writes, wait_for
from phrases import broken_phrases, phrases_of


def script(build, like):
    r, (node,) = Record(), by_holdfastd(build, 1, ["--access-bcrypt-cost", "4"], like)
    first_routes.ask_all(r, node)
    later_routes.ask_all(r, node)
    many_writes(node, 66000)  # the nodes compare their states at every 65,536th entry
    wait_for(lambda: node.status()["agreed"], "an agreed hash")
    r.ask(node.http, "GET", "/v1/status", how="shape", name="GET /v1/status after 65,536 writes")
    r.phrases = phrases_of(json.loads(node.get("/openapi.json")[2]))
    return r, node


def test_one_node(old, new, verdict):
    then, now = on_both(verdict, "one node", script, old, new)
    verdict.probe(f"OpenAPI: all {len(then.phrases)} paths, operations, parameters, fields and types are there",
                  broken_phrases(then.phrases, now.phrases))
