"""An S3 server in memory, on loopback, which checks signatures as S3's documents describe them, and fails on request."""

import base64
import collections
import hashlib
import hmac
import http.server
import re
import threading
import urllib.parse
import uuid
from xml.sax.saxutils import escape

BUCKET, REGION, KEY_ID, SECRET = "backups", "eu-test-1", "AKIDTEST", "se/cr+et0123456789"
PART_BYTES_LEAST = 5 << 20


def error(status, code, message="on purpose"):
    return status, f"<?xml version='1.0'?><Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>".encode()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def signature(self, scope, signed, secret):
        lines = [self.command, quote(self.place, "/"), "&".join(sorted(f"{quote(k)}={quote(v)}" for k, v in self.query.items()))]
        lines += [*(f"{name}:{self.headers[name]}" for name in sorted(signed.split(";"))), "", signed, self.headers["x-amz-content-sha256"]]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        key = f"AWS4{secret}".encode()
        for word in *scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope, digest]):
            key = hmac.digest(key, word.encode(), "sha256")
        return key.hex()

    def refusal(self):
        form = r"AWS4-HMAC-SHA256 Credential=(\w+)/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)"
        key_id, scope, signed, signature = re.fullmatch(form, self.headers["Authorization"]).groups()
        needed = {"host"} | {name.lower() for name in self.headers if name.lower().startswith("x-amz-")}
        if scope.split("/")[1:] != [REGION, "s3", "aws4_request"]:
            return error(301, "PermanentRedirect")
        if key_id != KEY_ID or needed - set(signed.split(";")) or signature != self.signature(scope, signed, self.server.secret):
            return error(403, "SignatureDoesNotMatch")
        if self.headers["x-amz-security-token"] != self.server.token:
            return error(400, "ExpiredToken", f"the token {self.headers['x-amz-security-token']} has expired")
        if self.headers["x-amz-content-sha256"] != hashlib.sha256(self.body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        if self.body and base64.b64decode(self.headers["Content-MD5"]) != hashlib.md5(self.body).digest():
            return error(400, "BadDigest")
        return None if self.bucket == BUCKET else error(404, "NoSuchBucket", "The specified bucket does not exist")

    def on_list(self):
        prefix, objects = self.query["prefix"], dict(self.server.objects)
        after = base64.b64decode(self.query.get("continuation-token", "")[2:]).decode() or self.query.get("start-after", "")
        folder = re.compile(re.escape(prefix) + ("[^/]*/?" if "delimiter" in self.query else ".*"))
        names = sorted({found[0] for key in objects if (found := folder.match(key)) and found[0] > after})
        page, text = names[: self.server.page], ""
        for name in page:
            if name in objects:
                text += f"<Contents><Key>{escape(name)}</Key><Size>{len(objects[name])}</Size></Contents>"
            else:
                text += f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>"
        if page != names:
            text += f"<NextContinuationToken>+/{base64.b64encode(page[-1].encode()).decode()}</NextContinuationToken>"
        text = f"<IsTruncated>{str(page != names).lower()}</IsTruncated>{text}"
        return 200, f"<ListBucketResult xmlns='s3'>{text}</ListBucketResult>".encode()

    def on_get(self):
        if self.key not in self.server.objects:
            return error(404, "NoSuchKey")
        start = int(self.headers.get("Range", "bytes=0-")[6:-1]) if self.server.has_ranges else 0
        return 206 if start else 200, self.server.objects[self.key][start:]

    def on_put(self):
        self.server.objects[self.key] = self.body
        return 200, b""

    def on_delete(self):
        self.server.objects.pop(self.key, None)
        return 204, b""

    def on_begin(self):
        upload = f"{uuid.uuid4()}+/="
        self.server.uploads[upload] = {}
        return 200, f"<InitiateMultipartUploadResult><UploadId>{upload}</UploadId></InitiateMultipartUploadResult>".encode()

    def on_part(self):
        self.server.uploads[self.query["uploadId"]][self.query["partNumber"], hashlib.md5(self.body).hexdigest()] = self.body
        return 200, b""

    def on_complete(self):
        upload = self.server.uploads.pop(self.query["uploadId"])
        parts = [upload[part] for part in re.findall(r'<PartNumber>(\d+)</PartNumber><ETag>"(\w+)"</ETag>', self.body.decode())]
        if any(len(part) < PART_BYTES_LEAST for part in parts[:-1]):
            return error(400, "EntityTooSmall")
        self.server.objects[self.key] = b"".join(parts)
        return 200, b"  \n<?xml version='1.0'?><CompleteMultipartUploadResult/>"

    def on_abort(self):
        self.server.uploads.pop(self.query["uploadId"], None)
        return 204, b""

    def read_request(self):
        """Returns the name of its action."""
        path, _, query = self.path.partition("?")
        self.place, self.query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        host, is_virtual, _ = self.headers["Host"].partition(".localhost")
        self.bucket, _, self.key = (host + self.place if is_virtual else self.place[1:]).partition("/")
        self.server.counts["virtual" if is_virtual else "path"] += 1
        if "uploadId" in self.query:
            return {"PUT": "part", "POST": "complete", "DELETE": "abort"}[self.command]
        return "begin" if "uploads" in self.query else self.command.lower() if self.key else "list"

    def answer(self):
        action = self.read_request()
        self.server.counts[action] += 1
        if action not in self.server.sleepless:
            self.server.awake.wait()
        fault = self.server.faults[action].pop(0) if self.server.faults[action] else None
        status, body = fault if isinstance(fault, tuple) else self.refusal() or getattr(self, "on_" + action)()
        self.close_connection = fault in ("drop", "cut")
        if fault == "drop":
            return
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", f'"{hashlib.md5(self.body).hexdigest()}"')
        self.send_header("x-amz-bucket-region", REGION)
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if fault == "cut" else body)

    do_GET = do_PUT = do_POST = do_DELETE = answer


class S3(http.server.ThreadingHTTPServer):
    """`faults` has the next answers for each action: (status, body), "drop" for none, or "cut" for half of it.
    While `awake` is cleared, all actions hang but those in `sleepless`."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.socket = tls.wrap_socket(self.socket, server_side=True) if tls else self.socket
        self.objects, self.uploads, self.faults, self.counts = {}, {}, collections.defaultdict(list), collections.Counter()
        self.secret, self.token, self.page, self.has_ranges = SECRET, None, 3, True
        self.endpoint = f"{'https' if tls else 'http'}://localhost:{self.server_port}"
        self.awake, self.sleepless = threading.Event(), set()
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def credentials(self, **more):
        values = {"aws_access_key_id": KEY_ID, "aws_secret_access_key": self.secret, "aws_session_token": self.token or ""}
        values |= {"region": REGION, "endpoint_url": self.endpoint} | more
        return "[default]\n" + "".join(f"{k} = {v}\n" for k, v in values.items())

    def __exit__(self, *_):
        self.awake.set()
        self.shutdown()
        self.server_close()
