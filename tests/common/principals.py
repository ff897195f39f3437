"""Access control for a test's cluster.

    access = Access(node)                   # makes the principal admin
    token = access.principal("app", "app/")
    access.switch(True)

Loads, watchers and the other clients of tests/common show the token in $HOLDFAST_TOKEN, until nodes.clean_up().
"""

import os

from nodes import PATIENCE, TOKEN, bearer
from roaming import Roaming


def grants(prefix, allow=("read", "write")):
    return {"grants": [{"prefix": prefix, "on": realm, "allow": allow} for realm in ("keys", "locks")]}


class Access:
    def __init__(self, node):
        self.node, self.admin = node, ""
        self.admin = self.ask("PUT", "/v1/access/admin", {"admin": True})["token"]
        os.environ[TOKEN] = self.principal("clients", "")

    def ask(self, method, path, body=None):
        """As the admin."""
        return Roaming([self.node.http], timeout=PATIENCE).ask(method, path, body, bearer(self.admin))

    def principal(self, name, prefix, **more):
        """Returns its token, if that is new."""
        return self.ask("PUT", f"/v1/access/{name}", grants(prefix) | more).get("token")

    def switch(self, on):
        self.ask("PUT", "/v1/access", {"enabled": on})
        return self
