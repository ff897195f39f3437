"""Strict rights, and what else a maintained etcd has changed about access (docs/decisions/0101). The verdicts are those of etcd 3.7.1."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from ctl import Ctl
from ended_logins_test import DENIED, LONG, NOBODY, SHORT, answer_of, grant_both, launch_one, native, renew, token_of
from etcd_data import serving, start_etcds
from etcd_users import User, b64, enable_auth, span
from launched import flags_of, launch, launch_cluster
from migrations import run_check, save_snapshot
from nodes import PATIENCE, free_port, read_text, wait_until
from offline import offline
from shipping import Target, findings, point_of, wait_shipped
from under_load import status

OPEN_CALLS = ("cluster/member/list", {}), ("maintenance/status", {}), ("maintenance/alarm", {"action": "GET"})


def compacts(user, root):
    revision = answer_of(root, "kv/put", key=b64("k"))["header"]["revision"]
    return answer_of(user, "kv/compaction", revision=revision) != DENIED


def listed(user):
    return sorted(int(lease["ID"]) for lease in answer_of(user, "lease/leases").get("leases", []))


def admin_ctl(nodes, root):
    ctl = Ctl(nodes, root.node)
    return lambda line, **how: ctl(line, HOLDFAST_TOKEN=token_of(root), **how)


def doctor(nodes, root):
    path = f"{nodes.directory}/doctor.token"
    subprocess.run(["install", "-m600", "/dev/stdin", path], input=token_of(root), text=True, check=True)
    return findings(Ctl(nodes, root.node), f"--token-file {path}")


def test_a_new_cluster_lets_no_user_compact_or_keep_the_lease_of_another(nodes):
    cluster = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    root, app = enable_auth(cluster[0]), User(cluster[0], "app")
    grant_both(root)
    for lease, key in (1, "a/lock"), (2, "w"), (3, "r"), (4, None), (SHORT, "leader"), (LONG, "leader2"):
        if lease < SHORT:
            answer_of(root, "lease/grant", ID=lease, TTL=SHORT)
        if key:
            answer_of(root, "kv/put", key=b64(key), lease=lease)
    for app.node in cluster:
        assert not compacts(app, root) and compacts(root, root)
        assert [renew(app, lease) for lease in (1, 2, 3, 4, SHORT, LONG)] == [SHORT, SHORT, DENIED, SHORT, DENIED, DENIED]
        assert listed(app) == [1, 3, 4] and listed(root) == [1, 2, 3, 4, SHORT, LONG]
    answer_of(root, "kv/put", key=b64("other"), lease=1)
    assert renew(app, 1) == DENIED and renew(root, 1) == SHORT
    assert "loose_rights" not in doctor(nodes, root)


def test_an_ended_login_renews_only_what_its_user_may_write(nodes):
    node = launch_one(nodes)
    root, app = enable_auth(node), User(node, "app")
    grant_both(app)
    app.must("kv/put", key=b64("a/lock"), lease=SHORT), root.must("kv/put", key=b64("leader"), lease=LONG)
    root.must("auth/user/changepw", name="app", password="new")
    assert (renew(app, SHORT), renew(app, LONG)) == (SHORT, DENIED)


def test_a_user_waits_for_a_lock_with_a_lease_whose_key_it_cannot_read(nodes):
    node = launch_one(nodes)
    root, app = enable_auth(node), User(node, "app")
    grant_both(app), app.must("kv/put", key=b64("w"), lease=LONG)
    held = root.must("lock/lock", name=b64("a/l"))
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(app.must, "lock/lock", name=b64("a/l"), lease=LONG)
        wait_until(lambda: waiter.done() or len(root.read("kv/range", **span("a/l/", "a/l0"))["kvs"]) == 2, "a waiter")
        root.must("lock/unlock", key=held["key"])
        assert waiter.result()["key"] == b64(f"a/l/{LONG:x}")


def test_no_other_way_ends_a_foreign_lease_or_shows_its_id(nodes):
    consul = f"127.0.0.1:{free_port()}"
    node = nodes.node(access_bcrypt_cost=4, consul_listen=consul).start()

    def new_session(key):
        session = requests.put(f"http://{consul}/v1/session/create", timeout=PATIENCE).json()["ID"]
        assert requests.put(f"http://{consul}/v1/kv/{key}?acquire={session}", timeout=PATIENCE).json()
        return session

    hidden, own = [new_session(f"secret/{n}") for n in range(3)], new_session("pub/a")
    root, app, nobody = enable_auth(node), User(node, "app"), User(node)
    assert native(node, "PUT", "/v1/settings", token_of(root), strict_rights=True).ok
    assert native(node, "PUT", "/v1/access/anonymous", token_of(root), grants=[{"prefix": "pub/", "allow": ["read", "write"]}]).ok
    assert native(node, "GET", "/v1/sessions?limit=1", token_of(app)).json()["next"] is None
    assert [session["ID"] for session in requests.get(f"http://{consul}/v1/session/list", timeout=PATIENCE).json()] == [own]
    assert [requests.put(f"http://{consul}/v1/session/destroy/{s}", timeout=PATIENCE).ok for s in (hidden[0], own)] == [False, True]
    grant_both(root), root.must("kv/put", key=b64("leader"), lease=SHORT)
    assert nobody("lease/revoke", ID=SHORT) == NOBODY

    root.add("holder")
    assert native(node, "PUT", "/v1/roles/holder", token_of(root), grants=[{"prefix": "job", "on": "locks", "allow": ["write"]}]).ok
    holder = User(node, "holder")
    lease = int(native(node, "POST", "/v1/locks/job", token_of(holder), ttl=f"{SHORT}s").json()["lease"])
    assert app("kv/put", key=b64("a/x"), lease=lease) == DENIED and renew(holder, lease) == SHORT


def test_holdfastd_keeps_its_rights_until_an_admin_switches(nodes):
    audit = f"{nodes.directory}/audit"
    node = nodes.node(access_bcrypt_cost=4, audit_file=audit).start()
    root, app = enable_auth(node), User(node, "app")
    ctl = admin_ctl(nodes, root)
    grant_both(root), root.must("kv/put", key=b64("leader"), lease=SHORT)
    assert compacts(app, root) and renew(app, SHORT) == SHORT and listed(app) == [SHORT, LONG]
    assert ctl("access settings").out.startswith("strict_rights=no removal_ends_logins=no ") and "loose_rights" in doctor(nodes, root)
    assert native(node, "PUT", "/v1/settings", token_of(app), strict_rights=False).status_code == 403
    assert ctl("access settings strict-rights=yes").out.startswith("strict_rights=yes removal_ends_logins=no ")
    assert not compacts(app, root) and renew(app, SHORT) == DENIED and listed(app) == [LONG]
    assert "loose_rights" not in doctor(nodes, root)
    wait_until(lambda: '"strict_rights":true' in read_text(audit), "the audit line")
    assert ctl("access settings removal_ends_logins=yes").out.startswith("strict_rights=yes removal_ends_logins=yes ")
    assert "NAME=yes" in ctl("access settings strict_rights", status=2).err
    assert "strict_rights" in ctl("access settings strict=yes", status=1).err
    for body in {}, {"strict_rights": "yes"}:
        assert native(node, "PUT", "/v1/settings", token_of(root), **body).status_code == 400


def test_nodes_whose_options_differ_and_a_replay_of_the_backup_have_equal_hashes(nodes):
    target = Target(nodes)
    cluster = [nodes.node(f"n{n}") for n in range(3)]
    members = "--initial-cluster=" + ",".join(f"{node.id}=http://{node.peer}" for node in cluster)
    (key := target.path.with_name("key")).write_text("any content")
    own = [], ["--holdfast-etcd-open-members=no", f"--auth-token=jwt,sign-method=HS256,priv-key={key}"], ["--holdfast-etcd-process=no"]
    for node, flags in zip(cluster, own):
        launch(node, members, "--bcrypt-cost=4", f"--holdfast-backup-target={target.url}", "--holdfast-backup-interval=100ms", *flags)
    enable_auth(serving(cluster[0]))

    def as_user(name, ask):
        """The members may need a moment to agree on the key of logins."""
        wait_until(lambda: all("token" not in str(ask(User(node, name))) for node in cluster), "one key")

    as_user("root", lambda root: root("kv/range", key="AA=="))
    root = User(cluster[0], "root")
    grant_both(root), answer_of(root, "kv/put", key=b64("leader"), lease=LONG)
    for strict in False, True:
        wait_until(lambda: native(cluster[0], "PUT", "/v1/settings", token_of(root), strict_rights=strict).ok, "the switch")
        for node in cluster:
            app = User(node, "app")
            assert (compacts(app, root), renew(app, LONG)) == ((False, DENIED) if strict else (True, LONG))
    root.set_up("auth/disable", "authentication is not enabled")
    point = wait_shipped(*cluster)
    wait_until(lambda: all(point_of(node) == point_of(cluster[0]) for node in cluster), "equal hashes")
    wait_until(lambda: target.indexed_point() == (status(cluster[0])["applied"], point_of(cluster[0])), f"a replay of {point}")


def test_a_migration_has_strict_rights_and_its_check_names_the_differences(nodes):
    (node,) = start_etcds([nodes.node()])
    grant_both(User(node)), User(node).must("kv/put", key=b64("leader"), lease=SHORT)
    snapshot = save_snapshot(node, "etcd.db")
    assert not any("3.5.28" in note for note in run_check("--holdfast-check", *flags_of(node))["note"])
    enable_auth(node), node.stop()
    notes = "".join(run_check("--holdfast-check", *flags_of(node))["note"])
    assert "only the root role will be allowed to compact" in notes and "--holdfast-etcd-open-members=no" in notes
    launch(node).wait_log("has taken over from etcd")
    assert not compacts(User(serving(node), "app"), User(node, "root")) and renew(User(node), SHORT) == SHORT
    restored = nodes.node("restored")
    assert offline(restored, "--restore", snapshot)[0] == 0
    assert Ctl(nodes, restored.start()).json("access settings")["strict_rights"]


@pytest.mark.parametrize("is_open", [True, False])
def test_anybody_learns_whether_to_log_in_and_an_option_closes_the_rest(nodes, is_open):
    node = launch_one(nodes, *([] if is_open else ["--holdfast-etcd-open-members=no"]))
    enable_auth(node)
    nobody, app = User(node), User(node, "app")
    assert nobody.read("auth/status")["enabled"] and app.read("auth/status")["enabled"]
    for path, body in OPEN_CALLS:
        assert "header" in app.read(path, **body)
        assert (answer_of(nobody, path, **body) == NOBODY) == (not is_open)
