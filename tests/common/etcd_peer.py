"""Debian's etcd, to hold Holdfast against, and a client that speaks to either of them."""

import os
import shutil
import subprocess

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb, rpc_pb2_grpc as stubs

from nodes import PATIENCE, free_port, wait_until


class Client:
    def __init__(self, address, token=None):
        self.address = address
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1), ("grpc.max_reconnect_backoff_ms", 100)]
        options += [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.use_local_subchannel_pool", 1)]
        self.channel = grpc.insecure_channel(address, options)
        self.metadata = [("token", token)] if token else []
        services = (stubs.KVStub, stubs.LeaseStub, stubs.WatchStub, stubs.ClusterStub, stubs.MaintenanceStub)
        self.methods = {name: method for service in services for name, method in vars(service(self.channel)).items()}

    def send(self, request):
        """Calls the method that takes this type of request. Returns the response, or (code, text)."""
        name = type(request).__name__.removesuffix("Request").replace("Compaction", "Compact")
        try:
            return self.methods[name](request, timeout=PATIENCE, metadata=self.metadata, wait_for_ready=True)
        except grpc.RpcError as e:
            return e.code().name, e.details()

    def __call__(self, name, **fields):
        return self.send(getattr(pb, name + "Request")(**fields))


def start_etcd(nodes, program=None):
    """Starts one member, which ends with the test's nodes. Returns its address."""
    address, peer = f"127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
    program = program or shutil.which("etcd") or os.path.join(os.path.dirname(__file__), "../../build/etcd-server/usr/bin/etcd")
    command = [program, "--name=n1", f"--data-dir={nodes.directory}/etcd", f"--initial-cluster=n1={peer}", "--unsafe-no-fsync"]
    command += [f"--listen-client-urls=http://{address}", f"--advertise-client-urls=http://{address}"]
    command += [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
    with open(os.path.join(nodes.directory, "etcd.log"), "wb") as log:
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=nodes.environment() | {"PATH": os.environ["PATH"]})
    client = Client(address)
    wait_until(lambda: not isinstance(client("Range", key=b"any"), tuple), "etcd")
    client.channel.close()
    return address
