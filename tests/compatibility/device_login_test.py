"""holdfastctl login by the device flow of npm's oidc-provider, which rotates its refresh tokens and its key."""

import concurrent.futures
import re
import select
import threading

from ctl import Ctl
from install import tell
from issuers import fetched
from nodes import PATIENCE, wait_until
from oidc_provider import PACKAGE, Provider
from people import EVERYTHING, Team


def log_in(ctl, provider, name, status=0):
    process, said = ctl.start("login"), ""
    while not (url := re.search(r"open (\S+) and confirm", said)):
        assert select.select([process.stderr], [], [], PATIENCE)[0]
        said = process.stderr.readline().decode()
        assert said
    provider.approve(url[1], name)
    return ctl.finish(process, status)


def test_a_sign_in_is_renewed_while_the_provider_rotates_its_key(nodes):
    team, done, writes = Team(nodes, 3), threading.Event(), []
    ctl = Ctl(nodes, *team.cluster)
    team.root("PUT /v1/access/operators", EVERYTHING | {"token": "none"}, 201)

    def write(node):
        while not done.is_set():
            writes.append(ctl(f"put load/{node.id} v -e {node.http}").err)

    with Provider(nodes, lifetime=6) as provider, concurrent.futures.ThreadPoolExecutor() as pool:
        def await_renewals(count):
            goal = provider.grants().get("refresh_token", 0) + count
            wait_until(lambda: any(w.done() for w in writers) or provider.grants().get("refresh_token", 0) >= goal, "a renewal")

        team.root("PUT /v1/issuers/corp", provider.definition("operators"), 201)
        assert fetched(team.root)["keys"] == 1
        assert "nothing was stored" in log_in(ctl, provider, "eve", 7).err
        assert "corp\\ann@example.org" in log_in(ctl, provider, "ann").out
        watch = ctl.start("watch end --since 1 -n 1")
        writers = [pool.submit(write, node) for node in team.cluster]
        try:
            await_renewals(1)
            provider.rotate()
            await_renewals(1)
            # The nodes drop the old key at once, while tokens that it has signed are in use.
            provider.rotate()
            provider.withdraw()
            team.root("PUT /v1/issuers/corp", provider.definition("operators"))
            await_renewals(2)
        finally:
            done.set()
        for writer in writers:
            writer.result()
        assert set(writes) == {""}
        ctl("put end now")
        assert "now" in ctl.finish(watch).out
        assert fetched(team.root)["keys"] == 1
        assert team.ctl().json("get end")["by"] == "ann@example.org"
        tell(f"{PACKAGE}: {len(writes)} puts, {provider.grants()['refresh_token']} renewals and 2 new keys, with no failure")
