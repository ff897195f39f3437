"""Acts on members: restarts, changes of the membership, and certificates."""

import contextlib
import time

from nodes import free_port, wait_until

WAYS = ["stop", "kill_all"]
NOT_YET = ("unhealthy cluster", "can only promote a learner member which is in sync", "not enough started members")


def restart(s, member, way):
    """There is an event while the member is down."""
    getattr(member, way)()
    s.cluster.settle()
    s.mark()
    s.cluster.start(member)


def restart_in_turn(s, way):
    for member in s.cluster.members:
        restart(s, member, way)


def restart_one(s):
    way, member = s.dice.choice(WAYS), s.dice.choice([None, *s.cluster.members])
    restart(s, member or s.cluster.leader(), way)
    s.note(f"restart {member.id if member else 'the leader'} after {way}", restarted=True)


def rolling_restart(s):
    way = s.dice.choice(WAYS)
    restart_in_turn(s, way)
    s.note(f"restart each in turn after {way}", restarted=True)


def restart_all(s):
    for member in s.cluster.members:
        member.kill_all()
    s.cluster.start(*s.cluster.members)
    s.note("kill all, and start them", restarted=True)


def change(s, *words, **how):
    """etcd changes its members only when they have been connected for five seconds, and promotes only a learner that has caught up.
    With access control on, only its leader can promote."""
    def verdict():
        printed = s.cluster.etcdctl("member", *words, **how)
        return time.sleep(1) if any(text in printed for text in NOT_YET) else printed

    time.sleep(max(0, s.cluster.last_start + 5 - time.monotonic()))
    return wait_until(verdict, f"the verdict on member {words[0]}")


def hand_over(s, member):
    return s.cluster.etcdctl("move-leader", s.cluster.ids[member.id], at=[s.cluster.leader()]).rpartition(" to ")[2]


def move_leader(s):
    member = s.dice.choice(s.cluster.members)
    s.note(f"move-leader {member.id}", [hand_over(s, member), s.cluster.leader().id])


def add(s, learner):
    cluster, member = s.cluster, s.cluster.new_member()
    printed = change(s, "add", member.id, f"--peer-urls={cluster.peer_url(member)}", *["--learner"] * learner)
    cluster.members.append(member)
    cluster.learner = member if learner else None
    cluster.settle()
    listed = sorted(cluster.etcdctl("member", "list").splitlines())
    cluster.start(member)
    if learner:
        wait_until(lambda: all(member.url in str(rows) for rows in cluster.settle()), "the learner's URL")
    # etcdctl lists the members in the order of their ids.
    s.note(f"member add {member.id}" + " --learner" * learner, [sorted(printed.replace('"', ",").split(",")), listed])
    return member


def remove(s, member):
    cluster = s.cluster
    printed = change(s, "remove", cluster.ids[member.id], at=[other for other in cluster.running() if other is not member])
    cluster.members.remove(member)
    cluster.learner = None
    s.note(f"member remove {member.id}", [printed, member.wait_exit()])


def remove_a_voter(s):
    member = s.dice.choice(s.cluster.members)
    if s.dice.random() < 0.3:
        hand_over(s, member)
        s.cluster.settle()
    remove(s, member)


def grow_or_shrink(s):
    """The cluster has three or four voters afterwards."""
    if len(s.cluster.members) > 3:
        remove_a_voter(s)
        return
    if s.dice.random() < 0.4:
        remove_a_voter(s)
    member = add(s, s.dice.random() < 0.5)
    if s.cluster.learner and len(s.cluster.members) > 3 and s.dice.random() < 0.3:
        remove(s, member)
    elif s.cluster.learner:
        printed = change(s, "promote", s.cluster.ids[member.id], at=[s.cluster.leader()])
        s.cluster.learner = None
        s.note(f"member promote {member.id}", printed)


def new_peer_url(s):
    cluster, member = s.cluster, s.dice.choice(s.cluster.members)
    member.stop()
    cluster.settle()
    member.peer = f"127.0.0.1:{free_port()}"
    printed = cluster.etcdctl("member", "update", cluster.ids[member.id], f"--peer-urls={cluster.peer_url(member)}")
    cluster.start(member)
    s.note(f"member update {member.id}", printed, restarted=True)


def mistaken_change(s):
    one, other = s.dice.sample(s.cluster.members, 2)
    number, taken = s.cluster.ids[one.id], f"--peer-urls={s.cluster.peer_url(other)}"
    words = s.dice.choice([["remove", "abc"], ["promote", "abc"], ["update", "abc", taken], ["promote", number], ["update", number, taken],
                           ["add", "again", taken]])
    s.note(s.cluster.in_names(f"by mistake: member {' '.join(words)}"), change(s, *words, at=[s.cluster.leader()]))


def renew_all(s):
    serials = {member: s.cluster.tls.renew(member) for member in s.cluster.members}
    for member, serial in serials.items():
        wait_until(lambda: s.cluster.served_serial(member) == serial, f"the new certificate of {member.id}")


def renew_certificates(s):
    renew_all(s)
    s.note("renew the certificates in their files")


def admitted(s, certificate):
    """The members that answer a client with this certificate."""
    def admits(member):
        with contextlib.closing(s.cluster.connect(member, context)) as connection:
            return "no answer" not in s.cluster.call(member, "maintenance/status", None, connection).get("message", "")

    context = s.cluster.tls.context_of(certificate)
    return [member.id for member in s.cluster.members if admits(member)]


def revoke_a_certificate(s):
    certificate = s.cluster.tls.authority.issue("guest")
    before = admitted(s, certificate)
    s.cluster.tls.revoke(certificate)
    wait_until(lambda: not admitted(s, certificate), "the refusal of a revoked certificate")
    s.note("revoke a certificate", before)


def new_authority(s):
    tls = s.cluster.tls
    old = tls.nameless
    tls.trust(tls.authority, tls.next_authority)
    restart_in_turn(s, "stop")
    s.note("trust a second authority, and restart each in turn", admitted(s, old), restarted=True)
    tls.issue_from(tls.next_authority)
    renew_all(s)
    s.note("take certificates of the second authority")
    tls.trust(tls.authority)
    s.restart_clients()
    restart_in_turn(s, "stop")
    s.note("trust only the second authority, and restart each in turn", admitted(s, old), restarted=True)
