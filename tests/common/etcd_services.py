"""Stubs for etcd's services Lock and Election, which python3-etcd3 lacks."""

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

# The fields are numbered from 1. A request has the name of its method.
MESSAGES = {
    "Header": "uint64 cluster, uint64 member, int64 revision",
    "KeyValue": "string key, int64 create, int64 mod, int64 version, string value, int64 lease",
    "LeaderKey": "string name, string key, int64 rev, int64 lease",
    "Lock": "string name, int64 lease",
    "Unlock": "string key",
    "Campaign": "string name, int64 lease, string value",
    "Proclaim": "LeaderKey leader, string value",
    "Resign": "LeaderKey leader",
    "Leader": "string name",
    "Observe": "string name",
    "Response": "Header header",
    "LockResponse": "Header header, string key",
    "CampaignResponse": "Header header, LeaderKey leader",
    "LeaderResponse": "Header header, KeyValue kv",
    "ObserveResponse": "Header header, KeyValue kv",
}


def message_classes():
    file, pool = descriptor_pb2.FileDescriptorProto(name="services", syntax="proto3"), descriptor_pool.DescriptorPool()
    for name, fields in MESSAGES.items():
        message = file.message_type.add(name=name)
        for number, (kind, field) in enumerate(map(str.split, fields.split(", ")), 1):
            typed = {"type": "TYPE_MESSAGE", "type_name": "." + kind} if kind in MESSAGES else {"type": "TYPE_" + kind.upper()}
            message.field.add(name=field, number=number, label="LABEL_OPTIONAL", **typed)
    pool.Add(file)
    factory = message_factory.MessageFactory(pool)
    return {name: factory.GetPrototype(pool.FindMessageTypeByName(name)) for name in MESSAGES}


CLASSES = message_classes()


def stub(channel, method):
    """The callable of gRPC for that method. It takes a CLASSES[method]."""
    path = ("/v3lockpb.Lock/" if method in ("Lock", "Unlock") else "/v3electionpb.Election/") + method
    make = channel.unary_stream if method == "Observe" else channel.unary_unary
    return make(path, CLASSES[method].SerializeToString, CLASSES.get(method + "Response", CLASSES["Response"]).FromString)
