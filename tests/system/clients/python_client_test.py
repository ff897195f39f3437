"""Both Python clients take the short tour. The other scenarios are in the last tier."""

from client_tour import tour

pytest_plugins = ["client_fixtures"]
DRIVERS = ["blocking", "asyncio"]


def test_the_tour(world):
    tour(world)
