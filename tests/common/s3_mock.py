"""An S3 server in memory, on loopback, which checks signatures as S3's documents describe them, and fails on request."""

import base64
import collections
import contextlib
import hashlib
import hmac
import http.server
import re
import threading
import time
import urllib.parse
import uuid
from xml.sax.saxutils import escape

BUCKET, REGION, KEY_ID, SECRET = "backups", "eu-test-1", "AKIDTEST", "se/cr+et0123456789"
PART_BYTES_LEAST = 5 << 20


def error(status, code, message="on purpose"):
    return status, f"<?xml version='1.0'?><Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>".encode()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


class Rule:
    """What happens to each request of an action whose key, or prefix of a list, has a match of the pattern."""

    def __init__(self, action, pattern, answer, times):
        self.action, self.pattern, self.answer, self.times = action, pattern, answer, times
        self.keys, self.ended = [], threading.Event()

    def end(self):
        self.ended.set()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def handle(self):
        with self.server.counting("connections") as count, contextlib.suppress(ConnectionError):
            if count <= self.server.connections_limit:
                super().handle()

    def encryption(self):
        return {name.lower(): value for name, value in self.headers.items() if name.lower().startswith("x-amz-server-side-encryption")}

    def signature(self, scope, signed, secret):
        lines = [self.command, quote(self.place, "/"), "&".join(sorted(f"{quote(k)}={quote(v)}" for k, v in self.query.items()))]
        lines += [*(f"{name}:{self.headers[name]}" for name in sorted(signed.split(";"))), "", signed, self.headers["x-amz-content-sha256"]]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        key = f"AWS4{secret}".encode()
        for word in *scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope, digest]):
            key = hmac.digest(key, word.encode(), "sha256")
        return key.hex()

    def refusal(self, action):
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
        if self.encryption() != (self.server.encryption if action in ("put", "begin") else {}):
            return error(403, "AccessDenied", "the policy demands other headers for encryption")
        return None if self.bucket == BUCKET else error(404, "NoSuchBucket", "The specified bucket does not exist")

    def on_list(self):
        prefix, objects = self.query["prefix"], dict(self.server.objects)
        after = base64.b64decode(self.query.get("continuation-token", "")[2:]).decode() or self.query.get("start-after", "")
        folder = re.compile(re.escape(prefix) + ("[^/]*/?" if "delimiter" in self.query else ".*"))
        keys = {*objects, *dict(self.server.older)} if self.server.lists_deleted_folders and "delimiter" in self.query else objects
        names = sorted({found[0] for key in keys if (found := folder.match(key)) and found[0] > after})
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

    def on_versions(self):
        objects, older, entries = dict(self.server.objects), dict(self.server.older), []
        marker, version = self.query.get("key-marker", ""), int(self.query.get("version-id-marker", 0))
        prefix = self.query["prefix"]
        keys = sorted(key for key in {*objects, *older} if key.startswith(prefix))
        if "delimiter" in self.query and self.server.groups_versions:
            folders = sorted({found[0] for key in keys if key > marker and (found := re.match(re.escape(prefix) + "[^/]*/", key))})
            text = "".join(f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>" for name in folders[: self.server.page])
            text += f"<IsTruncated>{str(len(folders) > self.server.page).lower()}</IsTruncated>"
            return 200, f"<ListVersionsResult xmlns='s3'>{text}</ListVersionsResult>".encode()
        for key in keys:
            versions = [*older.get(key, []), objects.get(key)]
            for number in range(len(versions), 0, -1):
                if key > marker or (key == marker and number < version):
                    entries.append((key, number, "DeleteMarker" if versions[number - 1] is None else "Version", number == len(versions)))
        page = entries[: self.server.page]
        text = f"<IsTruncated>{str(page != entries).lower()}</IsTruncated>"
        if page != entries:
            text += f"<NextKeyMarker>{escape(page[-1][0])}</NextKeyMarker><NextVersionIdMarker>{page[-1][1]}</NextVersionIdMarker>"
        for key, number, kind, is_latest in page:
            text += f"<{kind}><Key>{escape(key)}</Key><VersionId>{number}</VersionId><IsLatest>{str(is_latest).lower()}</IsLatest></{kind}>"
        return 200, f"<ListVersionsResult xmlns='s3'>{text}</ListVersionsResult>".encode()

    def on_get(self):
        if (content := self.server.objects.get(self.key)) is None:
            return error(404, "NoSuchKey")
        start = int(self.headers.get("Range", "bytes=0-")[6:-1]) if self.server.has_ranges else 0
        return 206 if start else 200, content[start:], {"ETag": f'"{hashlib.md5(content).hexdigest()}"'}

    def on_put(self):
        self.server.store(self.key, self.body)
        return 200, b"", {"x-amz-version-id": uuid.uuid4() if self.server.is_versioned else "null"}

    def on_delete(self):
        self.server.store(self.key, None)
        return 204, b"", {"x-amz-delete-marker": "true"} if self.server.is_versioned else {}

    def on_begin(self):
        upload = f"{uuid.uuid4()}+/="
        self.server.uploads[upload] = {}
        return 200, f"<InitiateMultipartUploadResult><UploadId>{upload}</UploadId></InitiateMultipartUploadResult>".encode()

    def on_part(self):
        self.server.uploads[self.query["uploadId"]][self.query["partNumber"], hashlib.md5(self.body).hexdigest()] = self.body
        return 200, b""

    def on_complete(self):
        if (upload := self.server.uploads.pop(self.query["uploadId"], None)) is None:
            return error(404, "NoSuchUpload")
        parts = [upload[part] for part in re.findall(r'<PartNumber>(\d+)</PartNumber><ETag>"(\w+)"</ETag>', self.body.decode())]
        if any(len(part) < PART_BYTES_LEAST for part in parts[:-1]):
            return error(400, "EntityTooSmall")
        self.server.store(self.key, b"".join(parts))
        return 200, b"  \n<?xml version='1.0'?><CompleteMultipartUploadResult/>"

    def on_abort(self):
        self.server.uploads.pop(self.query["uploadId"], None)
        return 204, b""

    def read_request(self):
        """Returns the name of its action."""
        path, _, query = self.path.partition("?")
        self.place, self.query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        path = self.place.removeprefix(self.server.base_path)
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        host, is_virtual, _ = self.headers["Host"].partition(".localhost")
        self.bucket, _, self.key = (host + path if is_virtual else path[1:]).partition("/")
        self.server.counts["virtual" if is_virtual else "path"] += 1
        if "uploadId" in self.query:
            return {"PUT": "part", "POST": "complete", "DELETE": "abort"}[self.command]
        if "versions" in self.query:
            return "versions"
        return "begin" if "uploads" in self.query else self.command.lower() if self.key else "list"

    def find_fault(self, action):
        key = self.key or self.query.get("prefix", "")
        for rule in self.server.rules:
            if rule.action == action and re.search(rule.pattern, key) and not rule.ended.is_set() and len(rule.keys) != rule.times:
                rule.keys.append(key)
                if rule.answer:
                    return rule.answer
                rule.ended.wait()
        with self.server.lock:
            return self.server.faults[action].pop(0) if self.server.faults[action] else None

    def answer(self):
        action = self.read_request()
        with self.server.lock:
            self.server.counts[action] += 1
            self.server.requests.append((action, self.key))
        with self.server.counting("requests"):
            time.sleep(self.server.delay)
            if action not in self.server.sleepless:
                self.server.awake.wait()
            fault = self.find_fault(action)
        status, body, *more = fault if isinstance(fault, tuple) else self.refusal(action) or getattr(self, "on_" + action)()
        for name, other in self.server.roots.items():
            body = body.replace(name, other)
        self.close_connection = fault in ("drop", "cut") or not self.server.keeps_connections
        if fault == "drop":
            return
        self.send_response(status)
        headers = {"Content-Length": len(body), "ETag": f'"{hashlib.md5(self.body).hexdigest()}"', "x-amz-bucket-region": REGION}
        for name, value in (headers | dict(*more)).items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if fault == "cut" else body)

    do_GET = do_PUT = do_POST = do_DELETE = answer


class S3(http.server.ThreadingHTTPServer):
    """The actions are list, versions, get, put, delete, and begin, part, complete and abort of an upload in parts.

    `faults` has the next answers for each action: (status, body), (status, body, headers), "drop" for none, or "cut" for half of it.
    While `awake` is cleared, all actions hang but those in `sleepless`. Each request takes `delay` seconds. A list has `page` names.
    `counts` has the number of each action, `requests` each (action, key), and `most` the most "requests" and "connections" at once.
    `encryption` has the headers that a policy demands, `roots` other names for elements, and `base_path` the path of the endpoint.
    With `is_versioned`, `older` has the noncurrent versions of each key, oldest first. None is a delete marker. A key that is in
    `older` but not in `objects` has a marker as its current version. With `lists_deleted_folders`, a list shows a folder that has only
    such keys, as on MinIO. Without `groups_versions`, a list of versions ignores its delimiter."""

    request_queue_size = 128

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.socket = tls.wrap_socket(self.socket, server_side=True) if tls else self.socket
        self.objects, self.uploads, self.faults, self.counts = {}, {}, collections.defaultdict(list), collections.Counter()
        self.secret, self.token, self.page, self.has_ranges = SECRET, None, 3, True
        self.delay, self.keeps_connections, self.connections_limit = 0, True, 1000
        self.encryption, self.roots, self.base_path = {}, {}, ""
        self.is_versioned, self.older, self.rules, self.requests = False, {}, [], []
        self.lists_deleted_folders, self.groups_versions = False, True
        self.lock, self.present, self.most = threading.Lock(), collections.Counter(), collections.Counter()
        self.endpoint = f"{'https' if tls else 'http'}://localhost:{self.server_port}"
        self.awake, self.sleepless = threading.Event(), set()
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    @contextlib.contextmanager
    def counting(self, what):
        with self.lock:
            self.present[what] = count = self.present[what] + 1
            self.most[what] = max(self.most[what], count)
        try:
            yield count
        finally:
            with self.lock:
                self.present[what] -= 1

    def store(self, key, content):
        """Does what a PUT does, or with None what a plain DELETE does."""
        with self.lock:
            if self.is_versioned and (key in self.objects or key in self.older or content is None):
                self.older.setdefault(key, []).append(self.objects.get(key))
            if content is None:
                self.objects.pop(key, None)
            else:
                self.objects[key] = content

    def remove_markers(self):
        for key in self.older.keys() - self.objects.keys():
            if versions := [content for content in self.older.pop(key) if content is not None]:
                self.objects[key], self.older[key] = versions[-1], versions[:-1]

    def refuse(self, action, pattern="", answer=error(403, "AccessDenied"), times=None):
        """Gives such requests one of the answers of `faults`, that many times or until the end() of the Rule that it returns. Its `keys`
        are those that it has met."""
        self.rules.append(rule := Rule(action, pattern, answer, times))
        return rule

    def hold(self, action, pattern=""):
        """Like refuse(), but the requests wait, and are served afterwards."""
        return self.refuse(action, pattern, None)

    def credentials(self, **more):
        values = {"aws_access_key_id": KEY_ID, "aws_secret_access_key": self.secret, "aws_session_token": self.token or ""}
        values |= {"region": REGION, "endpoint_url": self.endpoint} | more
        return "[default]\n" + "".join(f"{k} = {v}\n" for k, v in values.items())

    def __exit__(self, *_):
        self.awake.set()
        for rule in self.rules:
            rule.end()
        self.shutdown()
        self.server_close()
