"""Real S3 servers on loopback, each with one bucket. They end with the processes of their Nodes."""

import hashlib
import json
import os
import pathlib
import subprocess

import install
from nodes import PATIENCE, free_port, wait_until
from shipping import Target

KEY_ID, SECRET, BUCKET = "holdfast", "a/secret+of-the-test", "backups"
KMS_KEY = "backup-key"


class Server:
    bucket_headers = ()

    def __init__(self, nodes):
        self.nodes, self.port = nodes, free_port()
        self.place = pathlib.Path(nodes.directory, type(self).__name__)
        (self.place / "data").mkdir(parents=True)
        command, variables = self.prepare()
        with open(self.place.with_suffix(".log"), "ab") as log:
            environment = {"HOME": self.place, "PATH": os.environ["PATH"], **nodes.environment(), **variables}
            self.process = subprocess.Popen(command, cwd=self.place, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(self.make_bucket, "the bucket", 2 * PATIENCE)

    def pids(self):
        return [self.process.pid]

    def make_bucket(self):
        assert self.process.poll() is None, "the server has ended"
        return self.ask("PUT", "", *self.bucket_headers).returncode == 0

    def ask(self, method, path, *headers):
        """Sends a request without a body to the bucket. The path and its query must be canonical."""
        command = ["curl", "-fsm10", f"-X{method}", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}"]
        command += [f"-H{header}" for header in (*headers, f"x-amz-content-sha256: {hashlib.sha256().hexdigest()}")]
        return subprocess.run([*command, f"http://127.0.0.1:{self.port}/{BUCKET}{path}"], capture_output=True, text=True, check=False)

    def target(self, prefix="site a/prod+1=é", **more):
        values = {"aws_access_key_id": KEY_ID, "aws_secret_access_key": SECRET, "endpoint_url": f"http://localhost:{self.port}", **more}
        return Target(self.nodes, f"s3://{BUCKET}/{prefix}", "".join(f"{name} = {value}\n" for name, value in values.items()), True)


class Minio(Server):
    def prepare(self):
        program = os.path.join(install.minio(), "minio")
        variables = {"ROOT_USER": KEY_ID, "ROOT_PASSWORD": SECRET, "DOMAIN": "localhost", "UPDATE": "off", "BROWSER": "off"}
        variables["KMS_SECRET_KEY"] = f"{KMS_KEY}:{'A' * 43}="
        command = [program, "server", "--quiet", "--address", f"127.0.0.1:{self.port}", "data"]
        return command, {f"MINIO_{name}": value for name, value in variables.items()}


class LockedMinio(Minio):
    """Its bucket has Object Lock, and so versioning too."""

    bucket_headers = ("x-amz-bucket-object-lock-enabled: true",)

    def mc(self, *words):
        """Runs MinIO's client, to which the server is `s3`."""
        program = os.path.join(install.from_conda("minio-client", "minio-client=2025.08.13.08.35.41"), "mc")
        variables = {"HOME": self.place, "PATH": os.environ["PATH"], "MC_UPDATE": "off"}
        for command in ["alias", "set", "s3", f"http://127.0.0.1:{self.port}", KEY_ID, SECRET], words:
            done = subprocess.run([program, *command], env=variables, input="", capture_output=True, text=True, timeout=PATIENCE)
            assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


class Rclone(Server):
    def prepare(self):
        program = os.path.join(install.from_conda("rclone", "rclone=1.73.3"), "rclone")
        return [program, "serve", "s3", "--addr", f"127.0.0.1:{self.port}", "--auth-key", f"{KEY_ID},{SECRET}", "data"], {}


class Seaweed(Server):
    def prepare(self):
        program = os.path.join(install.from_conda("seaweedfs", "seaweedfs=4.18"), "weed")
        identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
        (self.place / "s3.json").write_text(json.dumps({"identities": [identity]}))
        flags = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        flags |= {f"{part}.localSocket": self.place / f"{part}.sock" for part in ("filer", "s3")}
        flags |= {"s3": "true", "s3.port": self.port, "s3.port.iceberg": 0, "s3.config": "s3.json", "s3.domainName": "localhost"}
        flags |= {"ip": "127.0.0.1", "ip.bind": "127.0.0.1", "dir": "data", "master.telemetry": "false", "master.volumeSizeLimitMB": 256}
        return [program, "-logtostderr", "server", "-volume.max=32", *(f"-{name}={value}" for name, value in flags.items())], {}
