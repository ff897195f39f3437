"""Nodes that get their cluster in etcd's way, and etcd's calls about members over the JSON gateway."""

import requests

from nodes import PATIENCE


def peer_url(node):
    return f"http://{node.peer}"


def initial_options(node, members, exists=False):
    return {
        "etcd-peer-urls": peer_url(node),
        "etcd-client-urls": node.url,
        "etcd-initial-cluster": ",".join(f"{n.id}={peer_url(n)}" for n in members),
        "etcd-initial-cluster-exists": "yes" if exists else "no",
    }


def call(node, path, headers=None, **body):
    """The response, or the error with its `message`."""
    try:
        return requests.post(f"{node.url}/v3/{path}", json=body, headers=headers, timeout=PATIENCE).json()
    except requests.RequestException as error:
        return {"message": str(error)}
