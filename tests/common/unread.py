"""What waits in the sockets of a paused node, by the kernel's account."""

import socket


def unread_requests(address):
    """The number of connections to HOST:PORT that hold input. One that was reset is not listed, and a FIN counts as a byte."""
    host, port = address.split(":")
    local, listening = f"{socket.inet_aton(host)[::-1].hex()}:{int(port):04x}".upper(), "0A"
    with open("/proc/net/tcp") as table:
        rows = [line.split() for line in table]
    return sum(row[1] == local and row[3] != listening and int(row[4].split(":")[1], 16) > 1 for row in rows)
