"""etcd's users and roles, through the JSON gateway of either store."""

import base64

from etcd_members import call
from nodes import wait_until

ELECTION = ("no leader", "leader changed", "timed out")
ALL_RIGHTS = [{"permType": "READWRITE", "range_end": "AA=="}]


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def span(key, end=""):
    return {"key": b64(key), "range_end": b64(end)}


def settled(ask):
    """Returns the first answer that no election has spoilt."""

    def attempt():
        answer = ask()
        return not any(text in str(answer) for text in ELECTION) and answer

    return wait_until(attempt, "an answer")


class User:
    """A call returns the answer, or the text of its error. Without a name it is nobody."""

    def __init__(self, node, name=None, password=None):
        self.node, self.headers = node, {}
        if name:
            answer = settled(lambda: self("auth/authenticate", name=name, password=password or f"{name}-pw"))
            assert not isinstance(answer, str), answer
            self.headers = {"Authorization": answer["token"]}

    def __call__(self, path, **body):
        answer = call(self.node, path, self.headers, **body)
        return answer["message"].removeprefix("etcdserver: ") if "code" in answer else answer

    def must(self, path, **body):
        answer = self(path, **body)
        assert answer and not isinstance(answer, str), (path, answer)
        return answer

    def read(self, path, **body):
        """Like must(), but through elections. The call must change nothing."""
        answer = settled(lambda: self(path, **body))
        assert not isinstance(answer, str), (path, answer)
        return answer

    def set_up(self, path, if_repeated=None, **body):
        """Like must(), but through elections. A spoilt attempt may have been applied, and then the next gets the error `if_repeated`."""
        answers = []
        answer = settled(lambda: answers.append(self(path, **body)) or answers[-1])
        assert not isinstance(answer, str) or (len(answers) > 1 and answer == if_repeated), (path, answers)

    def add(self, name, *grants):
        """Adds a user with a role of the same name. A grant is (type, key, end)."""
        self.set_up("auth/user/add", "user name already exists", name=name, password=f"{name}-pw")
        self.set_up("auth/role/add", "role name already exists", name=name)
        self.set_up("auth/user/grant", user=name, role=name)
        for kind, *keys in grants:
            self.set_up("auth/role/grant", name=name, perm={"permType": kind, **span(*keys)})

    def rights(self):
        """etcd 3.4 shows no permission for the role root. That counts as the one which later versions show."""
        users, roles = (self.read(f"auth/{what}/list").get(what + "s", []) for what in ("user", "role"))
        return ({name: self.read("auth/user/get", name=name).get("roles") for name in users},
                {name: self.read("auth/role/get", role=name).get("perm", ALL_RIGHTS if name == "root" else None) for name in roles})


def enable_auth(node):
    """Returns root. The user app may read and write a/, write w, and read from r to before t."""
    nobody = User(node)
    nobody.add("root")
    nobody.add("app", ("READWRITE", "a/", "a0"), ("WRITE", "w"), ("READ", "r", "t"))
    nobody.set_up("auth/enable", "user name is empty")
    return User(node, "root")
