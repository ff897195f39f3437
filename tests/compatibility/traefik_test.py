"""Traefik takes its routes from Holdfast, and follows their changes."""

from clusters import Holdfast
from install import from_conda
from scenario import run_scenario


def test_traefik_follows_its_routes(nodes):
    programs = from_conda("traefik", "traefik=3.7.1")
    addresses = ",".join(member.http for member in Holdfast(nodes).members)
    assert run_scenario(nodes, "traefik.sh", f"etcd://{addresses}", BIN=programs) == 4


def test_traefik_follows_them_through_the_api_of_consul(nodes):
    """The routes are written on another node."""
    programs = from_conda("traefik", "traefik=3.7.1")
    one, other = Holdfast(nodes, consul=True).followers()
    assert run_scenario(nodes, "traefik.sh", f"consul://{one.consul}", BIN=programs, SEED=other.consul) == 4
