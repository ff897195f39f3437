"""Nemeses for members with DNS names (named_world.py). Each leaves every record right, and nothing else heals the cluster."""

import time

import availability
from nemeses import leader_of, nemesis
from nodes import wait_until
from under_load import status
from world import kill_at_once

KIND = "names"


def take_down(victims, dice):
    """Returns the addresses that they had. Half of the time those vanish first, so that no connection is reset."""
    is_silent = dice.random() < 0.5
    if not is_silent:
        kill_at_once(victims)
    addresses = [node.give_up_address() for node in victims]
    if is_silent:
        kill_at_once(victims)
    return addresses


def start_at(node, address):
    node.move_to(address)
    node.launch()


def move(world, dice, node):
    """It restarts at an address that nobody has now."""
    address = dice.choice(world.free_addresses())
    take_down([node], dice)
    start_at(node, address)


def publish_one_by_one(nodes, dice, seconds):
    for node in dice.sample(nodes, len(nodes)):
        time.sleep(dice.uniform(0, seconds / len(nodes)))
        node.publish()


def wait_served(nodes, when):
    since = time.monotonic()
    for node in nodes:
        availability.wait_served(node, since, when)


def rotate(victims, dice, seconds):
    """Each restarts at the address of the next, and their records are wrong for a while."""
    addresses = take_down(victims, dice)
    for node, address in zip(victims, addresses[1:] + addresses[:1]):
        start_at(node, address)
    time.sleep(seconds * 2 / 3)
    publish_one_by_one(victims, dice, seconds / 3)


@nemesis(KIND, goes_on=False)
def two_swap_addresses(world, dice, seconds):
    rotate(dice.sample(world.all, 2), dice, seconds)


@nemesis(KIND, goes_on=False)
def all_swap_addresses(world, dice, seconds):
    rotate(dice.sample(world.all, len(world.all)), dice, seconds)


@nemesis(KIND, goes_on=False)
def address_is_inherited(world, dice, seconds):
    """No record is ever wrong. One follower returns at the address of another, which returns later at a new one."""
    leader, new_address = leader_of(world), dice.choice(world.free_addresses())
    heir, late = dice.sample([node for node in world.all if node is not leader], 2)
    for node in heir, late:
        world.names.remove(node.host)
    _, inherited = take_down([heir, late], dice)
    start_at(heir, inherited)
    time.sleep(dice.uniform(0, seconds / 2))
    heir.publish()
    wait_served([node for node in world.all if node is not late], f"while {late.id} is away")
    time.sleep(seconds / 2)
    start_at(late, new_address)
    late.publish()


@nemesis(KIND, goes_on=False)
def records_come_late(world, dice, seconds):
    """Some nodes, or all, restart at other addresses while their names do not exist."""
    victims = dice.sample(world.all, dice.randint(1, len(world.all)))
    for node in victims:
        world.names.remove(node.host)
        move(world, dice, node)
    time.sleep(seconds / 2)
    publish_one_by_one(victims, dice, seconds / 2)


@nemesis(KIND, goes_on=False)
def lookups_hang(world, dice, seconds):
    """For all names, while some nodes restart at other addresses. The answers come one name at a time."""
    for node in world.all:
        world.names.hang(node.host)
    for node in dice.sample(world.all, dice.randint(1, len(world.all))):
        move(world, dice, node)
        node.publish()
    wait_until(lambda: any(world.names.is_awaited(node.host) for node in world.all), "a lookup")
    for node in dice.sample(world.all, len(world.all)):
        time.sleep(seconds / len(world.all))
        world.names.release(node.host)


@nemesis(KIND, goes_on=False)
def addresses_churn(world, dice, seconds):
    """Any node moves before the last one has caught up. Its record is right, stale or missing, or its lookups hang."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        node = dice.choice(world.all)
        move(world, dice, node)
        record = dice.choice(["right", "stale", "missing", "hangs"])
        if record == "right":
            node.publish()
            world.names.release(node.host)
        elif record == "missing":
            world.names.remove(node.host)
        elif record == "hangs":
            world.names.hang(node.host)
        time.sleep(dice.uniform(0, 0.8))
    for node in world.all:
        node.publish()
        world.names.release(node.host)


@nemesis(KIND, goes_on=False)
def member_is_lost_with_its_name(world, dice, _seconds):
    """Its lookups hang for good. The others must find one of them that moves, and then the machine that replaces the lost one."""
    lost, moved = dice.sample(world.all, 2)
    live = [node for node in world.all if node is not lost]
    world.names.hang(lost.host)
    take_down([lost], dice)
    wait_until(lambda: world.names.is_awaited(lost.host), f"a lookup of {lost.host}")
    move(world, dice, moved)
    moved.publish()
    wait_served(live, f"while the lookups of {lost.host} hang")
    lost.move_to(dice.choice(world.free_addresses()))
    world.replace(lost, live)

    def count_voters(node):
        return sum(member["role"] == "voter" for member in (status(node) or {}).get("members", []))

    wait_until(lambda: all(count_voters(node) == len(world.all) for node in world.all), f"the new {lost.id} to vote")
