"""The answers of followers, changes of members, and the loss of a majority."""

from answers import Record
from either import SMALL, Node, by_holdfastd, end_all, request, run, wait_for

STEADY = [*SMALL, "--raft-election", "3s"]  # a short stall must not change the leader


def lead(node):
    wait_for(lambda: request(node.http, "POST", "/v1/leader", f'{{"id":"{node.id}"}}') and node.get("/leader")[0] == 200, "the leader")


def ask_a_follower(r, one, two):
    for line in (["PUT", "/v1/kv/a", "1"], ["GET", "/v1/kv/a"], ["GET", "/v1/kv/a?level=stale"], ["GET", "/v1/kv/a?level=leader"],
                 ["GET", "/leader"], ["GET", "/readyz"], ["GET", "/set?key=b&val=1"], ["GET", "/get?key=b"], ["POST", "/key", {"b": "2"}],
                 ["GET", "/key/b"], ["GET", "/key/b?level=stale"], ["GET", "/key/b?level=consistent"], ["GET", "/key?key=b&level=default"],
                 ["DELETE", "/key/b"], ["POST", "/keys/b/", {"value": "3"}], ["GET", "/remove?id=n3"],
                 ["POST", "/v1/leader", {"id": "n9"}]):
        r.ask(two.http, *line)
        applied = one.status()["applied"]
        wait_for(lambda: two.status()["applied"] >= applied, "the follower")  # for its stale reads
    for node in one, two:
        for path in "/v1/status", "/v1/members", "/raft/status":
            r.ask(node.http, "GET", path, how="shape", name=f"GET {path} of {node.id}")


def add_and_remove(r, build, one, two, four):
    member = {"id": "n4", "peer": four.peer}
    r.ask(one.http, "POST", "/v1/members?timeout=3s", member, name="POST /v1/members of a node that is down")
    four.start(build).listening()
    r.ask(one.http, "POST", "/v1/members", member | {"id": "n5"}, name="POST /v1/members with a wrong id")
    r.ask(two.http, "POST", "/v1/members?wait=voter", member, {"Idempotency-Key": "m"}, "shape", "POST /v1/members with an Idempotency-Key")
    r.ask(two.http, "POST", "/v1/members?wait=voter", member, how="shape", name="POST /v1/members")
    r.ask(one.http, "POST", "/join", {"id": "n4", "addr": four.peer}, name="POST /join of hraft")
    r.ask(one.http, "POST", "/join", {"id": "n4", "raftAddr": four.peer, "httpAddr": four.http}, name="POST /join of raftdb")
    r.ask(one.http, "GET", f"/join?id=n4&addr={four.peer}", name="GET /join")
    r.ask(one.http, "GET", f"/raft/join?nodeid=n4&addr={four.peer}", name="GET /raft/join")
    r.ask(two.http, "DELETE", "/v1/members/n4", how="shape")
    wait_for(lambda: four.get("/readyz")[0] != 200 and four.status()["role"] != "follower", "the removal")
    r.fact("role of a removed node", four.status()["role"])
    r.ask(four.http, "GET", "/readyz", how="head", name="/readyz of a removed node")


def replace(r, build, one, three, twin):
    three.kill_all()
    twin.start(build).listening()
    wait_for(lambda: not next(m for m in one.status()["members"] if m["id"] == "n3")["connected"], "the loss of n3")
    r.ask(one.http, "POST", "/v1/members?wait=voter", {"id": "n3", "peer": twin.peer}, how="shape",
          name="POST /v1/members: a dead member's id, on a new machine")


def be_alone(r, build, two):
    wait_for(lambda: two.status()["leader"] is None and two.get("/readyz")[0] != 200, "the loss of the majority")
    for line in (["PUT", "/v1/kv/a?timeout=200ms", "1"], ["GET", "/v1/kv/a?timeout=200ms"], ["GET", "/v1/kv/a?level=stale"],
                 ["GET", "/readyz"], ["GET", "/leader"]):
        r.ask(two.http, *line, how="head" if line[1] == "/readyz" else "exact", name="without a majority: " + " ".join(line))
    two.stop()
    for answer in b"no\n", b"yes\n":
        command = [*build.daemon, *two.names(), *SMALL, "--recover-alone", two.data]
        r.fact(f"--recover-alone, answered {answer}", run(command, stdin=answer)[0])


def script(build, like):
    r, (one, two, three) = Record(), by_holdfastd(build, 3, STEADY, like)
    four, twin = (Node(build.nodes, name, STEADY, like and like[3 + i]) for i, name in enumerate(("n4", "n3")))
    lead(one)
    ask_a_follower(r, one.ready(), two.ready())
    add_and_remove(r, build, one, two, four)
    replace(r, build, one, three.ready(), twin)
    r.ask(one.http, "POST", "/v1/leader", {"id": "n2"})
    for node in one, twin, four:
        node.kill_all()
    be_alone(r, build, two)
    eager = Node(build.nodes, "n5", [*SMALL, "--bootstrap", "--join", one.http], four).start(build).listening()
    r.ask(eager.ready().http, "PUT", "/v1/kv/a?timeout=5s", "1",
          name="a write to a new node with --bootstrap, while the node of its --join is down")
    end_all(build.nodes)
    return r, [one, two, three, four, twin]


def test_three_nodes(old, new, verdict):
    then, like = script(old, None)
    verdict.compare("three nodes", then, script(new, like)[0])
