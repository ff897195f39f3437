"""Clients of etcd's JSON gateway, for either store."""

import http.client
import itertools
import json

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb
from google.protobuf import json_format

from nodes import PATIENCE

PATHS = {
    "Range": "kv/range",
    "Put": "kv/put",
    "DeleteRange": "kv/deleterange",
    "Txn": "kv/txn",
    "Compaction": "kv/compaction",
    "LeaseGrant": "lease/grant",
    "LeaseRevoke": "lease/revoke",
    "LeaseTimeToLive": "lease/timetolive",
    "LeaseLeases": "lease/leases",
}
CODES = {code.value[0]: code.name for code in grpc.StatusCode}


def begin(address, path, body, method="POST", **headers):
    """Returns the response, on a connection that ends with it. A body that is no string is sent as JSON."""
    connection = http.client.HTTPConnection(address, timeout=PATIENCE)
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    connection.request(method, path, (body if isinstance(body, str) else json.dumps(body)).encode(), headers | {"Connection": "close"})
    return connection.getresponse()


def to_message(document, kind):
    """protobuf's own writer must give the same document back, so no field has another name or type, or is one too many."""
    message = json_format.ParseDict(document, kind())
    assert json_format.MessageToDict(message, preserving_proto_field_name=True) == document
    return message


class GatewayClient:
    """Like etcd_peer.Client. Its requests take turns in the spelling of names and of enums."""

    def __init__(self, address):
        self.address = address
        self.connection = http.client.HTTPConnection(address, timeout=PATIENCE)
        self.styles = itertools.cycle(itertools.product((False, True), repeat=2))

    def spell(self, request):
        snake_case, numbers = next(self.styles)
        return json.dumps(json_format.MessageToDict(request, preserving_proto_field_name=snake_case, use_integers_for_enums=numbers))

    def send(self, request):
        name = type(request).__name__.removesuffix("Request")
        self.connection.request("POST", "/v3/" + PATHS[name], self.spell(request).encode())
        response = self.connection.getresponse()
        document = json.load(response)
        if response.status != 200:
            return CODES[document["code"]], document["message"]
        return to_message(document, getattr(pb, name + "Response"))

    def watch(self, request):
        """Yields the responses of one watch."""
        with begin(self.address, "/v3/watch", self.spell(pb.WatchRequest(create_request=request))) as response:
            for line in response:
                yield to_message(json.loads(line)["result"], pb.WatchResponse)
