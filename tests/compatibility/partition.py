"""A network that can be cut in two, for the members of either store and for their clients.

    network = Network()
    address = network.relay(member, member.peer)    # others reach the member there
    network.cut([a], [b, c])                        # nothing passes between the two sides; all others reach both
    network.heal()

A relay finds the party that has dialed it in /proc. Across a cut it holds the bytes back, as TCP does while packets are lost.
"""

import contextlib
import glob
import os
import socket
import threading

from nodes import free_port, read_text


def sockets_of(party):
    for path in (path for pid in (party.pids() if party.process else []) for path in glob.glob(f"/proc/{pid}/fd/*")):
        with contextlib.suppress(OSError):
            yield os.readlink(path)


def far_socket(connection):
    """The other end of a connection within this machine, as /proc/PID/fd names it."""
    ports = [f"{port:04X}" for _, port in (connection.getpeername(), connection.getsockname())]
    rows = (line.split() for line in read_text("/proc/net/tcp").splitlines()[1:])
    return next((f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports), None)


def in_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


class Network:
    def __init__(self):
        self.parties = []  # those that may dial; each has a process and pids()
        self.sides, self.listeners = ([], []), []
        self.changed = threading.Condition()
        self.links = []  # (caller, owner) of each open connection

    def cut(self, one, other):
        with self.changed:
            self.sides = one, other
            self.changed.notify_all()

    def heal(self):
        self.cut([], [])

    def close(self):
        self.heal()
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def relay(self, owner, target):
        """Returns an address that leads to the owner's address `target`."""
        self.listeners.append(socket.create_server(("127.0.0.1", free_port())))
        in_thread(self.accept, self.listeners[-1], owner, target)
        return "%s:%d" % self.listeners[-1].getsockname()

    def accept(self, listener, owner, target):
        with contextlib.suppress(OSError):
            while True:
                in_thread(self.connect, listener.accept()[0], owner, target)

    def wait_passable(self, link):
        with self.changed:
            self.changed.wait_for(lambda: not all(any(party in side for party in link) for side in self.sides))

    def connect(self, near, owner, target):
        host, port = target.split(":")
        with near, contextlib.suppress(OSError):
            dialed = far_socket(near)
            link = next((party for party in self.parties if dialed in sockets_of(party)), None), owner
            # Only a caller that has hung up is unknown. What it has sent might cross the cut.
            if link[0] is None:
                return
            self.wait_passable(link)
            with socket.create_connection((host, port)) as far:
                self.links.append(link)
                back = in_thread(self.copy, far, near, link)
                self.copy(near, far, link)
                back.join()
                self.links.remove(link)

    def copy(self, source, sink, link):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                self.wait_passable(link)
                sink.sendall(data)
        self.wait_passable(link)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
