"""Draws the acts of a seed, and runs them on one store."""

import os
import shutil
import tempfile
import traceback

from acts import access, maintenance, members
from acts.sequence import SHORT_TOKEN_SECONDS, Sequence
from nodes import ROOT, Nodes

ACTS = 6
FOLDER = os.path.join(ROOT, "build/acts")


def weights(s):
    """{act: its weight} of those that are possible now."""
    tls = s.cluster.tls
    return {
        access.same_password: 3, access.new_password_for_root: 1, access.new_password_that_clients_know: 2,
        access.new_password_behind_clients: 2, access.toggle_auth: 2 if s.auth else 8, access.revoke_from_clients: 1, access.edit_rights: 3,
        access.outlast_a_token: 5 * (s.auth and s.setup.token_seconds == SHORT_TOKEN_SECONDS),
        access.new_jwt_key: 2 * (s.auth and s.setup.jwt),
        members.restart_one: 3, members.rolling_restart: 1, members.restart_all: 4 if s.auth and s.setup.jwt else 1,
        members.move_leader: 2, members.grow_or_shrink: 3,
        members.new_peer_url: 1, members.mistaken_change: 1, members.renew_certificates: 3 * bool(tls),
        members.revoke_a_certificate: 4 * s.setup.crl, members.new_authority: bool(tls and tls.authority is not tls.next_authority),
        maintenance.compact: 2, maintenance.defragment: 1, maintenance.alarm: 2, maintenance.check: 2, maintenance.save_and_restore: 2,
    }


def run(program, etcdctl, seed, logs):
    """Returns the steps. If the sequence cannot go on, the last one has the aspect `failure`. The logs go into the folder `logs`."""
    nodes = Nodes(tempfile.mkdtemp(prefix="hf-acts-", dir="/dev/shm"))
    s, act = Sequence(nodes, program, etcdctl, seed), Sequence.begin
    try:
        s.begin()
        for _ in range(ACTS):
            possible = weights(s)
            act = s.dice.choices(list(possible), possible.values())[0]
            patroni = s.patroni
            act(s)
            # Each edit outdates etcd's JWTs, with an error at which Patroni does not log in again.
            if s.auth and s.setup.jwt and act.__module__ == access.__name__ and s.patroni is patroni:
                s.restart_clients()
    except (AssertionError, OSError, EOFError) as error:
        calls = " > ".join(frame.name for frame in traceback.extract_tb(error.__traceback__))
        s.steps.append([act.__name__, {"failure": f"{calls}: {error!r}, after {s.seen}"}])
    finally:
        s.end_clients()
        nodes.clean_up()
        shutil.rmtree(logs, ignore_errors=True)
        shutil.copytree(nodes.directory, logs, ignore=lambda _, names: [name for name in names if not name.endswith(".log")])
        nodes.close()
    return s.steps
