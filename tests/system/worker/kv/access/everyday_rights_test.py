"""access grant and revoke, tokens that expire, principals without one, and whoami."""

import concurrent.futures
import datetime
import http.client
import json
import re
import shlex
import signal

import requests

from api_client import Api
from consul_nodes import with_consul
from nodes import PATIENCE, bearer, wait_until
from offline import offline
from people import Team
from shipping import findings
from watcher import Stream


def soon(seconds):
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)).isoformat()


def prefixes(holder):
    return {grant["prefix"]: grant["allow"] for grant in holder["grants"]}


def test_grants_that_are_made_at_once_all_take_effect(nodes):
    team = Team(nodes, 3)
    ctl = team.ctl()
    ctl("access set app read:old/ --certificate-name app.example --expires 30d")
    ctl("role set shop")
    before = ctl.json("access show app")
    lines = [f"-e {team.cluster[i % 3].http} {holder} write:{i}/" for i in range(10) for holder in ("access grant app", "role grant shop")]
    for process in [ctl.start(line) for line in [*lines, "access grant app --roles shop"]]:
        ctl.finish(process)
    after, wanted = ctl.json("access show app"), {f"{i}/": ["write"] for i in range(10)}
    assert prefixes(after) == wanted | {"old/": ["read"]} and prefixes(team.root("GET /v1/roles/shop")) == wanted
    assert (after["certificate"], after["expires"], after["roles"]) == (before["certificate"], before["expires"], ["shop"])


def test_a_large_grant_does_not_revoke(nodes):
    team = Team(nodes)
    ctl = team.ctl()
    for kind, path, had in ("role", "/v1/roles/app", 104), ("access", "/v1/access/app", 99):
        grants = " ".join(f"read,write:svc{i}/" for i in range(had))
        ctl(f"{kind} set app {grants}")
        ctl(f"{kind} grant app {grants}")
        assert len(prefixes(team.root("GET " + path))) == had
        ctl(f"{kind} grant app {grants} read:more/")
        assert len(prefixes(team.root("GET " + path))) == had + 1
        padded = json.dumps({"grants": [{"prefix": "more/", "allow": ["read"]}]}) + " " * 40_000
        for verb, count in ("grant", had + 1), ("revoke", had), ("grant", had + 1):
            assert len(prefixes(team.root(f"POST {path}/{verb}", padded))) == count
        ctl(f"{kind} revoke app {grants}")
        assert prefixes(team.root("GET " + path)) == {"more/": ["read"]}


def test_a_revocation_takes_only_what_it_names_and_says_what_remains(nodes):
    team = Team(nodes)
    ctl, app = team.ctl(), team.add("app", "read,write keys app/", "read keys app/db/")
    with Stream(team.node.http, token=app.token, prefix="app/") as stream:
        ctl("access revoke app write:app/")
        app("PUT /v1/kv/app/k", "v", 403)
        team.root("PUT /v1/kv/app/k", "v", 201)
        assert stream.changes(1)[0]["key"] == "app/k"
        assert "still has read:app/" in ctl("access revoke app read:app/db/").err
        assert "nothing was revoked" in ctl("access revoke app read:app/ read:typo/", status=3).err
        assert prefixes(ctl.json("access show app")) == {"app/": ["read"]}
        ctl("access revoke app read:app/")
        wait_until(lambda: stream.next()["type"] == "forbidden")
    ctl("access grant nobody read:app/", status=3)
    ctl("access grant app", status=2)
    assert "admin" in ctl("access revoke root --admin", status=1).err


def test_access_set_prints_the_command_that_gives_back_what_it_took(nodes):
    ctl = Team(nodes).ctl()
    ctl("role set shop")
    ctl("access set app 'read:it is/' --roles shop --certificate-name app.example")
    warning = ctl("access set app locks,write:app/").err
    assert "access grant" in warning
    ctl(re.search(r"holdfastctl (access set app .*)", warning)[1])
    again = ctl.json("access show app")
    assert (prefixes(again), again["roles"], again["certificate"]) == ({"it is/": ["read"], "app/": ["write"]}, ["shop"], "app.example")


def test_all_that_waits_with_a_token_ends_with_it_on_every_node(nodes):
    team = Team(nodes, 3, prepare=with_consul)
    root, app = team.root, team.add("app")
    lease = app.grant("10m")
    root("POST /v1/locks/job", {"ttl": "10m"})
    index = root("PUT /v1/kv/app/k", "v", 201)["revision"]
    with concurrent.futures.ThreadPoolExecutor() as pool, Stream(team.cluster[1].http, token=app.token, prefix="app/") as stream:
        query = f"http://{team.cluster[2].consul}/v1/kv/app/k?index={index}&wait=5m"
        blocked = pool.submit(requests.get, query, headers=app.headers, timeout=PATIENCE)
        waiter = pool.submit(app, "POST /v1/locks/job", {"ttl": "10m", "wait": "5m"}, 401)
        wait_until(lambda: root("GET /v1/locks/job").get("waiters"), "the waiter")
        root("PUT /v1/access/app", {"expires": soon(1.5)})
        assert wait_until(lambda: (event := stream.next())["type"] == "forbidden" and event)["code"] == "unauthenticated"
        assert blocked.result().status_code == 403 and waiter.result()["code"] == "unauthenticated"
    for node in team.cluster:
        for line in "GET /v1/kv/app/k", "GET /v1/kv/app/k?level=stale", "PUT /v1/kv/app/k", f"POST /v1/leases/{lease}/renew":
            assert Api(node, app.token)(line, status=401)["expired"], line
    assert "--keep --expires" in team.ctl(app)("get app/k", status=7).err
    team.ctl()("access token app --keep --expires never")
    assert app.ask("GET /v1/kv/app/k").text == "v"


def test_a_lagging_member_takes_no_write_after_an_expiry_was_brought_forward(nodes):
    team = Team(nodes, 3)
    for name in "abcde":
        token = team.add(name).token
        leader = wait_until(lambda: next((n for n in team.cluster if Api(n, team.root.token)("GET /v1/status")["role"] == "leader"), None))
        lagging, root = next(node for node in team.cluster if node is not leader), Api(leader, team.root.token)
        Api(lagging, token)(f"PUT /v1/kv/{name}", "in time", 201)
        lagging.signal(signal.SIGSTOP, "consensus")
        root(f"PUT /v1/access/{name}", {"expires": "2001-01-01T00:00:00Z"})
        client = http.client.HTTPConnection(lagging.http, timeout=PATIENCE)
        client.request("PUT", f"/v1/kv/{name}", "too late", bearer(token))
        lagging.signal(signal.SIGCONT, "consensus")
        answer = client.getresponse()
        assert (answer.status, json.load(answer).get("expired")) == (401, True)
        client.close()
        assert root.ask(f"GET /v1/kv/{name}").text == "in time"


def test_lists_and_doctor_show_an_expiry_that_no_change_of_rights_removes(nodes):
    team = Team(nodes)
    ctl = team.ctl()
    ctl("access set app read:app/ --expires 30d")
    assert "token_expires" not in findings(ctl)
    expires = ctl.json("access token app --expires 2d")["expires"]
    for line in "access set app write:app/", "access grant app read:b/", "access revoke app read:b/", "access token app":
        assert ctl.json(line)["expires"] == expires, line
    assert expires not in ctl("access list").out and expires in ctl("access list --long").out and expires in ctl.on_terminal("access list")
    wait_until(lambda: "token_expires" in findings(ctl), "the finding")
    for time in "2001-01-01T00:00:00Z", "soon":
        assert time in ctl(f"access token app --expires {time}", status=2).err


def test_an_admin_remains_that_does_not_expire_and_a_reset_removes_an_expiry(nodes):
    team = Team(nodes)
    ctl = team.ctl()
    assert "never expires" in ctl("access token root --keep --expires 1d", status=1).err
    ctl("access set admin --admin --expires 1d")
    ctl("access delete root", status=1)
    team.node.stop()
    code, said = offline(team.node, "--reset-access")
    assert code == 0, said
    team.node.start().wait_log("ACCESS WAS RESET")
    assert "expires" not in Api(team.node, re.search(r"hf_\w{64}", said)[0])("GET /v1/whoami")


def test_a_principal_without_a_token_gets_one_only_on_request(nodes):
    ctl = Team(nodes).ctl()
    for line in "access set app read:a/ --certificate-name app.example --no-token", "access set app read:b/ --certificate-name app.example":
        assert ctl(line).out == "" and ctl.json("access show app")["has_token"] is False
    assert ctl.json("whoami", HOLDFAST_TOKEN=ctl("access token app").out.strip())["name"] == "app"


def test_whoami_tells_the_principal_its_credential_and_all_its_permissions(nodes):
    team = Team(nodes)
    team.ctl()("role set shop write:shop/")
    ann = team.add("ann", "read keys app/", roles=["shop"], password="secret", expires="2099-01-01T00:00:00Z")
    me = ann("GET /v1/whoami")
    assert (me["name"], me["credential"], me["expires"], me["admin"]) == ("ann", "token", "2099-01-01T00:00:00.000Z", False)
    assert prefixes(me) == {"app/": ["read"], "shop/": ["write"]}
    login = Api(team.node, Api(team.node)("POST /v3/auth/authenticate", {"name": "ann", "password": "secret"})["token"])("GET /v1/whoami")
    assert login["credential"] == "password" and "expires" not in login
    assert Api(team.node)("GET /v1/whoami")["name"] == "anonymous"
    assert shlex.split(team.ctl(ann)("whoami").out)[:4] == ["principal", "ann", "credential", "token"]
    team.ctl()("whoami", status=7, HOLDFAST_TOKEN="hf_unknown")


def with_expired_token(team, name):
    holder = team.add(name)
    team.root(f"PUT /v1/access/{name}", {"expires": "2001-01-01T00:00:00Z"})
    return holder


def test_an_expired_token_is_no_guess(nodes):
    team = Team(nodes, limits_address_failures=2, http_workers=1)
    app = with_expired_token(team, "app")
    for _ in range(6):
        assert app("GET /v1/kv/k", status=401)["expired"]
    team.ctl()("access token app --keep --expires 1d")


def test_a_request_that_would_wait_or_stream_tells_of_an_expired_token_too(nodes):
    team = Team(nodes)
    app = with_expired_token(team, "app")
    for line, body in ("GET /v1/watch?prefix=app/", None), ("GET /v1/watch?prefix=app/&since=1", None), ("GET /v1/backup", None), \
            ("POST /v1/locks/app/job", {"ttl": "1m", "wait": "1m"}), ("GET /v1/status", None):
        answer = requests.request(line.split()[0], team.node.url + line.split()[1], json=body, headers=app.headers, timeout=PATIENCE)
        assert (answer.status_code, answer.json().get("expired")) == (401, True), line


def test_only_keep_revives_an_expired_token_and_no_new_one_is_born_expired(nodes):
    team = Team(nodes)
    ctl, app = team.ctl(), with_expired_token(team, "app")
    assert "--expires" in ctl("access token app", status=2).err
    assert app("GET /v1/whoami", status=401)["expired"]
    token = ctl("access set app read:app/ --expires 1d").out.strip()
    app("GET /v1/whoami", status=401)
    assert Api(team.node, token)("GET /v1/whoami")["name"] == "app"


def test_no_token_is_born_expired_after_a_revocation(nodes):
    team = Team(nodes)
    with_expired_token(team, "app")
    team.ctl()("access token app --revoke")
    assert "--expires" in team.ctl()("access token app", status=2).err


def test_usual_mistakes_get_the_right_form(nodes):
    ctl = Team(nodes).ctl()
    ctl("access set app --certificate-name app.example --no-token")
    for word in "locks:app/", "lock,write:app/":
        assert "locks,write:app/" in ctl(f"access grant app {word}", status=1).err
    assert "--roles viewer" in ctl("access grant app viewer", status=2).err
    assert "has no token" in ctl("access set app --certificate-name app.example --expires 1d").err.splitlines()[-1]
