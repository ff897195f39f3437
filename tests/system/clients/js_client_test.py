"""The JavaScript client takes the short tour. The other scenarios are in the last tier."""

from client_tour import tour

pytest_plugins = ["client_fixtures"]
DRIVERS = ["js"]


def test_the_tour(world):
    tour(world)
