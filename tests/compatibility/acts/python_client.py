"""Holds a watch, a lease and a lock with python3-etcd3. libraries.py has the commands that it reads, and what it answers."""

import json
import queue
import sys
import threading
import time

import etcd3
import grpc

PATIENCE, TTL, MARKS = 30, 3600, "/service/db/marks/"
OPTIONS = [("grpc.ssl_target_name_override", "127.0.0.1"), ("grpc.max_reconnect_backoff_ms", 1000), ("grpc.use_local_subchannel_pool", 1),
           ("grpc.enable_http_proxy", 0)]


def persist(call):
    """The library repeats nothing, so an application does that while it has no connection."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return call()
        except (etcd3.exceptions.ConnectionFailedError, grpc.RpcError) as error:
            if time.monotonic() > deadline or isinstance(error, grpc.RpcError) and error.code() != grpc.StatusCode.UNAVAILABLE:
                raise
        time.sleep(0.2)


def verdict(call):
    try:
        return "ok" if persist(call) else "lost"
    except grpc.RpcError as error:
        return error.details()
    except etcd3.exceptions.Etcd3Exception as error:
        return repr(error)


class Holder:
    def __init__(self):
        self.client = self.lock = self.news = self.may_go_on = self.revision = self.mark = None

    def open(self, s):
        """The library takes one host and port. gRPC reads both together as a list of addresses."""
        self.stop(s)
        host, _, port = ("ipv4:" + ",".join(url.partition("//")[2] for url in s["endpoints"])).rpartition(":")
        self.client = persist(lambda: etcd3.client(host, port, ca_cert=s["ca"], cert_cert=s["certificate"], cert_key=s["certificate"],
                                                   user=s["password"] and "app", password=s["password"], timeout=PATIENCE,
                                                   grpc_options=OPTIONS))
        if not s["ca"]:
            # The library sends its token twice. Debian's gRPC refuses one of the two ways without TLS.
            self.client.call_credentials = self.client.watcher._credentials = None
        self.news = news = queue.Queue()
        handle = self.client.watcher._handle_response

        def notice_cancellation(response):
            """The library drops it, so that the watch is silent from then on."""
            handle(response)
            if response.canceled:
                news.put(f"ended: {response.cancel_reason}")

        self.client.watcher._handle_response = notice_cancellation

    def watch(self):
        news, may_go_on = self.news, threading.Event()

        def take(response):
            news.put(response)
            if isinstance(response, Exception):
                may_go_on.wait()  # the library's thread would dial again and again, without a pause

        self.release_thread()
        self.may_go_on = may_go_on
        return self.client.add_watch_prefix_callback(MARKS, take, start_revision=self.revision + 1) is not None

    def release_thread(self):
        if self.may_go_on:
            self.may_go_on.set()

    def present_revision(self):
        return self.client.get_response(self.lock.key).header.revision

    def start(self, s):
        self.open(s)
        self.lock, self.mark = self.client.lock("", ttl=TTL), s["mark"]
        self.lock.key = s["lock"]
        assert self.lock.acquire(timeout=0)
        self.revision = self.present_revision()
        self.watch()

    def reconnect(self, s):
        self.open(s)
        self.lock.etcd_client = self.lock.lease.etcd_client = self.client
        if self.mark == s["mark"]:  # the revision of the last event may be compacted
            self.revision = persist(self.present_revision)
        persist(self.watch)

    def stop(self, _):
        if self.client:
            self.client.close()
        self.release_thread()

    def tell(self, _):
        """The library forgets the password after its login."""

    def events(self, mark):
        values, deadline = [], time.monotonic() + PATIENCE
        while self.mark != mark:
            try:
                news = self.news.get(timeout=max(0, deadline - time.monotonic()))
            except queue.Empty:
                return values + ["silent"]
            if isinstance(news, str):
                return values + [news]
            if isinstance(news, Exception):
                if (resumed := verdict(self.watch)) != "ok":
                    return values + [f"ended: {resumed}"]
                continue
            for event in news.events:
                self.mark, self.revision = event.value.decode(), event.mod_revision
                values.append(self.mark)
        return values

    def look(self, s):
        return {"events": self.events(s["mark"]), "lease": verdict(lambda: self.lock.refresh()[0].TTL > 0),
                "lock": verdict(self.lock.is_acquired),
                "write": verdict(lambda: self.client.put("/service/python", self.mark, lease=self.lock.lease))}


def main():
    holder = Holder()
    for line in sys.stdin:
        settings = json.loads(line)
        print(json.dumps(getattr(holder, settings["do"])(settings)), flush=True)


if __name__ == "__main__":
    main()
