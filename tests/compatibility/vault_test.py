"""Two Vault servers keep their secrets in Holdfast, and elect their leader there. They find the other nodes by MemberList."""

import install
from clusters import Holdfast
from scenario import run_scenario


def test_vault_keeps_secrets_and_fails_over(nodes):
    programs = install.vault()
    cluster = Holdfast(nodes)
    follower = next(member for member in cluster.members if member is not cluster.leader())
    assert run_scenario(nodes, "vault.sh", f"etcd://{follower.http}", BIN=programs) == 5


def test_vault_does_the_same_through_the_api_of_consul(nodes):
    programs = install.vault()
    follower = Holdfast(nodes, consul=True).followers()[0]
    assert run_scenario(nodes, "vault.sh", f"consul://{follower.consul}", BIN=programs) == 5
