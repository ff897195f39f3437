"""Go's client and Patroni's, each in a process of its own. Both log in as the user app."""

import json
import logging
import multiprocessing
import os
import subprocess

from patroni.dcs import etcd3

from nodes import PATIENCE, ROOT, read_text, wait_until

MARKS = "/service/db/marks/"
GO_PROGRAM = os.path.join(ROOT, "build/acts/client")


class GoClient:
    """client.go. Without a password it is known by the name in its certificate."""

    def __init__(self, cluster, password, lock, mark):
        self.cluster, self.log_path = cluster, os.path.join(cluster.nodes.directory, "go.log")
        self.settings = {"User": "app" if password else "", "Password": password, "Lock": lock}
        if cluster.tls:
            self.settings |= {"CA": cluster.tls.for_clients, "Certificate": cluster.tls.issue("app")}
        with open(self.log_path, "ab") as log:
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen([GO_PROGRAM], env=cluster.nodes.environment(), text=True, **streams)
        self.look(mark)

    def look(self, mark):
        print(json.dumps(self.settings | {"Endpoints": self.cluster.endpoints(), "Mark": mark}), file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert answer, f"Go's client has ended: {read_text(self.log_path)[-300:]}"
        return json.loads(answer)

    def tell(self, password):
        if self.settings["User"]:
            self.settings["Password"] = password
        self.look("")

    def stop(self):
        self.process.kill()
        self.process.communicate()


class Leader(logging.Handler):
    """What Patroni's loop asks of its store while it leads. The thread of its cache tells of its troubles only in the log."""

    def __init__(self, config):
        super().__init__()
        self.config, self.refused = config, False
        logging.getLogger().addHandler(self)
        self.store = etcd3.Etcd3(config | config["etcd3"])
        assert self.store.take_leader()
        # The next act may outdate its token, and Patroni does not notice that a watch was refused.
        wait_until(lambda: self.store._client._kv_cache._response, "Patroni's watch")

    def emit(self, record):
        self.refused |= record.msg.startswith("KVCache.run") and isinstance(record.args[0], etcd3.AuthFailed)

    def tell(self, password):
        self.config["etcd3"]["password"] = password
        self.store.reload_config(self.config)

    def marks(self):
        keys = (etcd3.base64_decode(kv["key"]) for kv in self.store._client._kv_cache.copy())
        return sorted(int(key.removeprefix(MARKS)) for key in keys if key.startswith(MARKS))

    def look(self, mark):
        """One turn of the loop. The write comes last, because it may log in again."""
        wait_until(lambda: self.refused or int(mark) in self.marks(), "the mark in Patroni's cache")
        if self.refused:
            return {"loop": "cannot log in"}
        leader, lease = self.store.get_cluster().leader, self.store._lease
        leads = bool(leader) and leader.session == lease and self.store.update_leader(None) and self.store._lease == lease
        return {"loop": "leads" if leads else "steps down", "cache": self.marks(), "write": self.write(mark)}

    def write(self, mark):
        try:
            self.store.retry(self.store._client.put, self.store.member_path, json.dumps({"mark": mark}), self.store._lease)
            return "ok"
        except Exception as error:  # Patroni has no base class for them
            return getattr(error, "error", None) or repr(error)


def serve(pipe, config, log_path):
    logging.basicConfig(filename=log_path, level=logging.INFO, format="%(asctime)s %(message)s", force=True)
    # Patroni knows an error by the member `error`. Only Debian's build of etcd 3.5 leaves that out, and has the text in `message` alone.
    raise_for = etcd3._raise_for_data
    etcd3._raise_for_data = lambda data, *status: raise_for({"error": data.get("message"), **data}, *status)
    leader = Leader(config)
    pipe.send("started")
    while True:
        method, argument = pipe.recv()
        try:
            pipe.send(getattr(leader, method)(argument))
        except Exception as error:
            pipe.send({"loop": repr(error)})


class Patroni:
    def __init__(self, cluster, password):
        store = {"hosts": [member.http for member in cluster.voters()], "username": "app", "password": password}
        if cluster.tls:
            store |= {"protocol": "https", "cacert": cluster.tls.for_clients, "cert": cluster.tls.nameless}
        config = {"name": "first", "scope": "db", "ttl": 3600, "loop_wait": 10, "retry_timeout": PATIENCE, "etcd3": store}
        self.pipe, other_end = multiprocessing.Pipe()
        log_path = os.path.join(cluster.nodes.directory, "patroni.log")
        self.process = multiprocessing.Process(target=serve, args=(other_end, config, log_path))
        self.process.start()
        other_end.close()

    def answer(self):
        assert self.pipe.poll(4 * PATIENCE), "Patroni hangs"
        return self.pipe.recv()

    def look(self, mark):
        self.pipe.send(("look", mark))
        return self.answer()

    def tell(self, password):
        self.pipe.send(("tell", password))
        self.answer()

    def stop(self):
        self.process.kill()
        self.process.join()
