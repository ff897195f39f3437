"""A nemesis that replaces a member as kubeadm does, and kills the leader between the steps."""

from etcd_members import call, initial_options, peer_url
from nemeses import leader_of, nemesis
from nodes import PATIENCE, wait_until
from world import kill_at_once


@nemesis("process", goes_on=False, alone=True)
def installer_replaces_a_member(world, dice, _seconds):
    node = dice.choice(world.all)
    others, options = [n for n in world.all if n is not node], node.options

    def ask(verb, **body):
        return call(dice.choice(others), f"cluster/member/{verb}", world.as_admin(), **body)

    def places():
        members = wait_until(lambda: ask("list", linearizable=True).get("members"), "the members")
        return [m for m in members if m["peerURLs"] == [peer_url(node)]]

    def insist(verb, is_done, **body):
        wait_until(lambda: ask(verb, **body) and is_done(places()), f"member {verb}", 2 * PATIENCE)

    def kill_the_leader():
        leader = leader_of(world)
        kill_at_once([leader])
        leader.start()

    insist("remove", lambda found: not found, ID=places()[0]["ID"])
    insist("add", bool, peerURLs=[peer_url(node)], isLearner=True)
    (place,) = places()
    node.options = {name: value for name, value in options.items() if name != "members"} | initial_options(node, world.all, exists=True)
    world.trust_members(node.options)
    world.lose_disk(node)
    kill_the_leader()
    wait_until(lambda: places()[0].get("name") == node.id, f"{node.id} in its place")
    kill_the_leader()
    assert [(m["ID"], m.get("isLearner")) for m in places()] == [(place["ID"], True)], "the learner has changed by itself"
    insist("promote", lambda found: not found[0].get("isLearner"), ID=place["ID"])
    # Other nemeses expect members whose addresses follow their nodes. The healing adds it as one of those.
    insist("remove", lambda found: not found, ID=place["ID"])
    node.options = options
    world.lose_disk(node)
