"""A client of the native API that checks the status of each answer."""

import requests

from nodes import PATIENCE
from under_load import leader_of, wait_ready


def without_bylines(answer):
    """A copy of JSON in which no record has a time or an author."""
    if isinstance(answer, list):
        return [without_bylines(part) for part in answer]
    if isinstance(answer, dict):
        return {name: without_bylines(part) for name, part in answer.items() if name not in ("time", "by", "by64", "expired")}
    return answer


class Api:
    def __init__(self, node, token=None):
        self.node, self.token = node, token
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}

    def ask(self, line, body=None, status=200, **headers):
        """`line` is "METHOD /path". A body that is no string is sent as JSON. Headers have _ for each -."""
        method, path = line.split()
        content = {"data" if isinstance(body, str) else "json": body}
        headers = self.headers | {name.replace("_", "-"): value for name, value in headers.items()}
        answer = requests.request(method, self.node.url + path, headers=headers, timeout=PATIENCE, **content)
        assert answer.status_code == status, answer.text[:500]
        return answer

    def __call__(self, *request, **more):
        return self.ask(*request, **more).json()

    def grant(self, ttl="1m", **more):
        return self("POST /v1/leases", {"ttl": ttl, **more}, 201)["lease"]

    def principal(self, name, *grants, **more):
        """Makes one with grants such as "read,write keys app/", and returns its token."""
        grants = [dict(allow=allow.split(","), on=on, prefix=prefix) for allow, on, prefix in map(str.split, grants)]
        return self(f"PUT /v1/access/{name}", {"grants": grants, **more}, 201)["token"]

    def protect(self):
        """Switches access control on, and returns a client of the admin."""
        admin = Api(self.node, self.principal("root", admin=True))
        admin("PUT /v1/access", {"enabled": True})
        return admin

    def keys(self):
        return {record["key"]: without_bylines(record) for record in self("GET /v1/kv")["keys"]}


def followers(nodes, **options):
    """Starts three nodes, and returns clients of the two that do not lead."""
    cluster = wait_ready(nodes.cluster(3, **options))
    leader = leader_of(cluster)
    return [Api(node) for node in cluster if node is not leader]
