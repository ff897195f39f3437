"""Acts on passwords, users, roles and tokens. Each function takes a Sequence, and leaves all clients able to work."""

import time

from acts.certificates import write_new_key
from acts.members import restart_in_turn
from etcd_users import b64

USERS, ROLES = ["ann", "bob"], ["readers", "writers"]
RANGES = [["a"], ["b", "d"], ["c", "--prefix"], ["e", "--from-key"]]
APP_RANGE = ["/service/", "--prefix"]


def passwd(s, user, password):
    printed = s.cluster.etcdctl("user", "passwd", user, "--interactive=false", typed=password + "\n")
    s.passwords[user] = password
    s.cluster.root_password = s.cluster.root_password and s.passwords["root"]
    return printed


def same_password(s):
    user = s.dice.choice(["app", "app", "root"])
    s.note(f"the same password for {user}", passwd(s, user, s.passwords[user]))


def new_password_for_root(s):
    s.note("a new password for root", passwd(s, "root", f"root-{len(s.steps)}"))


def new_password_that_clients_know(s):
    password = f"app-{len(s.steps)}"
    for client in s.go, s.patroni, *s.libraries:
        client.tell(password)
    s.note("a new password for app, which its clients know", passwd(s, "app", password))


def new_password_behind_clients(s):
    s.note("a new password for app, which its clients do not know", passwd(s, "app", f"app-{len(s.steps)}"))
    s.restart_clients()


def toggle_auth(s):
    word = "disable" if s.auth else "enable"
    printed = s.cluster.etcdctl("auth", word)
    s.cluster.root_password = None if s.auth else s.passwords["root"]
    # Go's client never shows a token if it has started without one. It logs in and repeats its call, until its deadline.
    s.go.settings["OnlyStreams"] = s.auth and not s.setup.by_certificate
    s.note(f"auth {word}", printed)
    if s.auth:
        s.restart_go()


def revoke_from_clients(s):
    revoke, grant = s.dice.choice([
        (["role", "revoke-permission", "app", *APP_RANGE], ["role", "grant-permission", "app", "readwrite", *APP_RANGE]),
        (["user", "revoke-role", "app", "app"], ["user", "grant-role", "app", "app"])])
    s.note(f"take the rights of app by {revoke[1]}, and give them back", [s.cluster.etcdctl(*revoke), s.cluster.etcdctl(*grant)])
    s.restart_clients()


def edit_rights(s):
    """Some edits fail, because their user or role is absent or exists already."""
    user, role, keys = s.dice.choice(USERS), s.dice.choice(ROLES), s.dice.choice(RANGES)
    building = [["user", "add", f"{user}:secret"], ["role", "add", role], ["user", "grant-role", user, role],
                ["role", "grant-permission", role, s.dice.choice(["read", "write", "readwrite"]), *keys]]
    others = [["user", "delete", user], ["role", "delete", role], ["user", "revoke-role", user, role], ["user", "delete", "root"],
              ["role", "revoke-permission", role, *keys], ["user", "add", user, "--no-password"], ["user", "grant-role", user, "root"]]
    edits = [edit for edit in building if s.dice.random() < 0.8] + s.dice.sample(others, s.dice.randrange(3))
    edits = [edit for edit in edits if s.auth or edit[-2:] != ["delete", "root"]]
    printed = [s.cluster.etcdctl(*edit) for edit in edits]
    s.cluster.settle()
    printed += [s.cluster.etcdctl(*query) for query in (["user", "get", user, "--detail"], [s.dice.choice(["user", "role"]), "list"])]
    printed += [s.cluster.etcdctl(*use, user=f"{user}:secret") for use in (["put", keys[0], "1"], ["get", *keys]) if s.auth]
    s.note("edit rights: " + "; ".join(map(" ".join, edits)), printed)


def outlast_a_token(s):
    """One token lies idle for longer than its time, as do those of the clients. Another is used all the while on one connection."""
    cluster, seconds = s.cluster, s.setup.token_seconds
    member = s.dice.choice(cluster.running())
    idle, used = (cluster.log_in(member, "app", s.passwords["app"]) for _ in range(2))
    connection, times = cluster.connect(member), [time.monotonic()]
    while times[-1] < times[0] + seconds + 4:
        cluster.call(member, "kv/range", used, connection, key=b64("/service/go"))
        time.sleep(0.5)
        times.append(time.monotonic())
    connection.close()
    verdicts = {cluster.call(member, "kv/range", used, key=b64("/service/go")).get("message", "ok") for _ in range(8)}
    s.note("outlast a token", {"idle": s.verdicts_on(idle), "used": sorted(verdicts)})


def new_jwt_key(s):
    """While the members have different keys, a client may log in at one and watch at another."""
    write_new_key(s.cluster.jwt_key)
    s.stop_clients()
    restart_in_turn(s, "stop")
    s.restart_clients()
    s.note("a new key for JWTs")
