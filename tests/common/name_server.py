"""A name server for one test. The C library's own resolver asks it, in the test and in every process that the test starts.

    def test_something(nodes, names):                  # the fixture of tests/system
        a, b, c = nodes.cluster(3, names.give)         # they are n1.test, n2.test and n3.test
        launch(names.give(nodes.node("m1")), ...)      # the same in etcd mode (launched.py)
        names.remove(c.host)                           # the name does not exist, until a later set()
        c.listen_host = names.new_address()            # for its next start
        names.set(c.host, c.listen_host)
        names.hang(c.host)                             # queries get no answer, until release()

The calling thread enters a mount namespace of its own, in which /etc/resolv.conf names this server. That needs root.
"""

import collections
import contextlib
import ctypes
import errno
import ipaddress
import itertools
import os
import random
import selectors
import socket
import subprocess
import threading

import dnslib

CLONE_NEWNS = 0x20000
PORT = 53  # resolv.conf cannot name another
QUERY_BYTES_MOST = 4096
# The largest values that glibc takes. A lookup without an answer fails after 150 seconds, so it outlasts every wait of a test.
PATIENT = "options timeout:30 attempts:5"
RECORD_TYPES = {4: (dnslib.QTYPE.A, dnslib.A), 6: (dnslib.QTYPE.AAAA, dnslib.AAAA)}


class NotPermitted(Exception):
    """This process may not have a mount namespace."""


def plain(name):
    return str(name).lower().removesuffix(".")


def enter_mount_namespace():
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        raise NotPermitted("mounting is not permitted")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


def bind_in_new_network(listener):
    """Picks a /24 of the loopback network that no other name server has, and returns its first three numbers."""
    for number in random.sample(range(1 << 8, 255 << 8), 100):
        network = f"127.{number >> 8}.{number & 255}"
        try:
            listener.bind((f"{network}.254", PORT))
            return network
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
    raise NotPermitted(f"another program has port {PORT} of every address")


class NameServer:
    def __init__(self, directory, address=None, resolver=PATIENT, has_namespace=False):
        """It listens on this address, or on one of the loopback network. resolver: further lines of resolv.conf.
        has_namespace: the whole process is in a mount namespace of its own already."""
        self.lock = threading.Lock()
        self.records = {}  # the addresses of each name
        self.pointers = {}  # the name of each address
        self.held = {}  # for each name that hangs: the last query of each asker and type
        self.asked = collections.Counter()  # the number of queries for each name
        self.numbers = itertools.count(1)
        if not has_namespace:
            enter_mount_namespace()
        with contextlib.ExitStack() as undo:
            self.socket = undo.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
            if address:
                self.socket.bind((address, PORT))
            else:
                self.network = bind_in_new_network(self.socket)
            files = {"resolv.conf": f"nameserver {self.socket.getsockname()[0]}\n{resolver}\n"}
            files["nsswitch.conf"] = "passwd: files\ngroup: files\nhosts: files dns\n"  # without systemd-resolved
            for name, text in files.items():
                with open(os.path.join(directory, name), "w", encoding="ascii") as f:
                    f.write(text)
                subprocess.run(["mount", "--bind", f.name, f"/etc/{name}"], check=True)
                undo.callback(subprocess.run, ["umount", "--lazy", f"/etc/{name}"], check=True)
            ending, ended = map(undo.enter_context, socket.socketpair())
            thread = threading.Thread(target=self.serve, args=(ended,), daemon=True)
            thread.start()
            undo.callback(thread.join)
            undo.callback(ending.shutdown, socket.SHUT_WR)
            self.close = undo.pop_all().close

    def set(self, name, *addresses):
        """The name has these addresses from now on, of IPv4 or IPv6."""
        with self.lock:
            self.records[plain(name)] = [ipaddress.ip_address(address) for address in addresses]

    def set_reverse(self, address, name):
        """The address has this name from now on. Returns the name that resolvers ask for."""
        asked = ipaddress.ip_address(address).reverse_pointer
        with self.lock:
            self.pointers[asked] = name
        return asked

    def remove(self, name):
        with self.lock:
            self.records.pop(plain(name), None)

    def hang(self, name):
        with self.lock:
            self.held.setdefault(plain(name), {})

    def is_awaited(self, name):
        """Has a query for this name arrived since hang()?"""
        with self.lock:
            return bool(self.held.get(plain(name)))

    def release(self, name):
        """The queries that wait get the present records."""
        with self.lock:
            for (asker, _), query in self.held.pop(plain(name), {}).items():
                self.answer(query, asker)

    def new_address(self):
        """One of the loopback network that nobody has had."""
        return f"{self.network}.{next(self.numbers)}"

    def give(self, node, peer_port=None):
        """The node advertises the name ID.test on both ports, and listens on an address of its own, which that name has.
        Nodes that are to take each other's addresses need the same peer_port. Returns the node."""
        node.listen_host = self.new_address()
        node.take_name(f"{node.id}.test", peer_port)
        self.set(node.host, node.listen_host)
        return node

    def serve(self, ended):
        with selectors.DefaultSelector() as selector:
            for source in self.socket, ended:
                selector.register(source, selectors.EVENT_READ)
            while all(key.fileobj is self.socket for key, _ in selector.select()):
                packet, asker = self.socket.recvfrom(QUERY_BYTES_MOST)
                query = dnslib.DNSRecord.parse(packet)
                name = plain(query.q.qname)
                with self.lock:
                    self.asked[name] += 1
                    if name in self.held:
                        self.held[name][asker, query.q.qtype] = query
                    else:
                        self.answer(query, asker)

    def answer(self, query, asker):
        reply, addresses = query.reply(), self.records.get(plain(query.q.qname))
        if plain(query.q.qname) in self.pointers:
            reply.add_answer(dnslib.RR(query.q.qname, dnslib.QTYPE.PTR, rdata=dnslib.PTR(self.pointers[plain(query.q.qname)]), ttl=0))
        elif addresses is None:
            reply.header.rcode = dnslib.RCODE.NXDOMAIN
        for address in addresses or []:
            kind, data = RECORD_TYPES[address.version]
            if kind == query.q.qtype:
                reply.add_answer(dnslib.RR(query.q.qname, kind, rdata=data(str(address)), ttl=0))
        with contextlib.suppress(OSError):  # the asker's machine may be gone
            self.socket.sendto(reply.pack(), asker)
