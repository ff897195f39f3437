"""A cluster with access control, and named clients of it.

    team = Team(nodes, 3)
    ann = team.add("ann", "read,write keys app/")       # an Api of api_client.py
    team.ctl(ann)("whoami")
"""

from api_client import Api
from ctl import Ctl, ready

EVERYTHING = {"grants": [{"prefix": "", "on": on, "allow": ["read", "write"]} for on in ("keys", "locks")]}


class Team:
    def __init__(self, nodes, count=1, **options):
        self.nodes, self.cluster = nodes, ready(nodes, count, **options)[1:]
        self.node = self.cluster[0]
        self.root = Api(self.node).protect()

    def add(self, name, *grants, **more):
        return Api(self.node, self.root.principal(name, *grants, **({} if grants else EVERYTHING) | more))

    def ctl(self, who=None):
        ctl = Ctl(self.nodes, *self.cluster)
        ctl.env["HOLDFAST_TOKEN"] = (who or self.root).token
        return ctl
