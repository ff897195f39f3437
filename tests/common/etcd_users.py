"""etcd's users and roles, through the JSON gateway of either store."""

import base64

from etcd_members import call


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def span(key, end=""):
    return {"key": b64(key), "range_end": b64(end)}


class User:
    """A call returns the answer, or the text of its error. Without a name it is nobody."""

    def __init__(self, node, name=None, password=None):
        self.node, self.headers = node, {}
        if name:
            answer = self("auth/authenticate", name=name, password=password or f"{name}-pw")
            assert not isinstance(answer, str), answer
            self.headers = {"Authorization": answer["token"]}

    def __call__(self, path, **body):
        answer = call(self.node, path, self.headers, **body)
        return answer["message"].removeprefix("etcdserver: ") if "code" in answer else answer

    def must(self, path, **body):
        answer = self(path, **body)
        assert answer and not isinstance(answer, str), (path, answer)
        return answer

    def add(self, name, *grants):
        """Adds a user with a role of the same name. A grant is (type, key, end)."""
        self.must("auth/user/add", name=name, password=f"{name}-pw")
        self.must("auth/role/add", name=name)
        self.must("auth/user/grant", user=name, role=name)
        for kind, *keys in grants:
            self.must("auth/role/grant", name=name, perm={"permType": kind, **span(*keys)})

    def rights(self):
        users, roles = (self.must(f"auth/{what}/list").get(what + "s", []) for what in ("user", "role"))
        return ({name: self.must("auth/user/get", name=name).get("roles") for name in users},
                {name: self.must("auth/role/get", role=name).get("perm") for name in roles})


def enable_auth(node):
    """Returns root. The user app may read and write a/, write w, and read from r to before t."""
    nobody = User(node)
    nobody.add("root")
    nobody.add("app", ("READWRITE", "a/", "a0"), ("WRITE", "w"), ("READ", "r", "t"))
    nobody.must("auth/enable")
    return User(node, "root")
