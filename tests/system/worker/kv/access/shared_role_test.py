"""Many principals that share a large role."""

import concurrent.futures
import http.client
import json

from api_client import Api
from nodes import PATIENCE, anonymous_bytes, bearer
from people import Team

PRINCIPALS, GRANTS, CLIENTS = 3000, 1000, 10


def grants(*prefixes):
    return {"grants": [{"prefix": prefix, "on": "keys", "allow": ["read", "write"]} for prefix in prefixes]}


def test_a_role_takes_its_memory_once_also_in_a_replay(nodes):
    team = Team(nodes)
    team.root("PUT /v1/roles/staff", grants(), 201)

    def ask_for_each(ask):
        def take_share(first):
            connection = http.client.HTTPConnection(team.node.http, timeout=PATIENCE)

            def call(token, method, path, body=None):
                connection.request(method, path, body and json.dumps(body), bearer(token))
                answer = connection.getresponse()
                content = json.load(answer)
                assert answer.status in (200, 201), content
                return content

            return {n: ask(call, n) for n in range(first, PRINCIPALS, CLIENTS)}

        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            return {n: answer for share in pool.map(take_share, range(CLIENTS)) for n, answer in share.items()}

    made = ask_for_each(lambda call, n: call(team.root.token, "PUT", f"/v1/access/p{n}", grants(f"own/{n}/") | {"roles": ["staff"]}))
    team.root("PUT /v1/roles/staff", grants(*(f"all/{n}/" for n in range(GRANTS))))
    for key in "all/7/k", "own/7/k":
        team.root(f"PUT /v1/kv/{key}", "v", 201)
    # Each list needs the union of the role's grants and the principal's own.
    lists = ask_for_each(lambda call, n: call(made[n]["token"], "GET", "/v1/kv?limit=1"))
    assert {page["keys"][0]["key"] for page in lists.values()} == {"all/7/k"}
    assert sum(map(anonymous_bytes, team.node.pids())) < 100 << 20
    team.node.kill_all()
    team.node.start()
    assert list(Api(team.node, made[7]["token"]).keys()) == ["all/7/k", "own/7/k"]
    assert sum(map(anonymous_bytes, team.node.pids())) < 100 << 20


def test_a_range_that_only_several_roles_cover_together_can_be_listed_and_deleted(nodes):
    team = Team(nodes)
    for role, prefix in ("first", "a"), ("last", "c"):
        team.root(f"PUT /v1/roles/{role}", grants(prefix), 201)
    app = team.add("app", "read,write keys b", roles=["first", "last"])
    app("PUT /v1/kv/b", "v", 201)
    assert "partial" not in app("GET /v1/kv?from=a&to=d")
    app("DELETE /v1/kv?from=a&to=e", status=403)
    assert app("DELETE /v1/kv?from=a&to=d")["deleted"] == 1
    team.root("PUT /v1/roles/last", grants("cc"))
    app("DELETE /v1/kv?from=a&to=d", status=403)
