"""A scenario that takes `world` or `small_world` runs once for each driver, and ends by closing all its clients."""

import pytest

import client_driver
from client_world import World


@pytest.fixture
def command(driver_name):
    return client_driver.commands()[driver_name]


def pytest_generate_tests(metafunc):
    if "driver_name" in metafunc.fixturenames:
        metafunc.parametrize("driver_name", getattr(metafunc.module, "DRIVERS", None) or list(client_driver.commands()))


def live_in(world, request):
    yield world
    if request.node.result_call.passed:
        world.finish()
    for driver in world.drivers:
        print(driver.complaints())


@pytest.fixture
def world(nodes, command, request):
    yield from live_in(World(nodes, command), request)


@pytest.fixture
def small_world(nodes, command, request):
    yield from live_in(World(nodes, command, 1), request)
