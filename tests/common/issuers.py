"""An issuer of JWTs on loopback, which can also misbehave, and tokens of any form.

    with Issuer() as issuer:
        issuer.register(admin, {"groups": "ops"}, "operators")
        Api(node, issuer.token(sub="ann", groups=["ops"]))("GET /v1/whoami")
"""

import base64
import hmac
import http.server
import json
import ssl
import threading
import time
import uuid

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa, utils

from nodes import PATIENCE, free_port, wait_until

AUDIENCE = "holdfast-test"
CURVES = {"ES256": ("P-256", ec.SECP256R1), "ES384": ("P-384", ec.SECP384R1), "ES512": ("P-521", ec.SECP521R1)}
ALGORITHMS = [*(f"{family}{bits}" for family in ("RS", "PS", "ES") for bits in (256, 384, 512)), "EdDSA"]


def b64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def part(content):
    """A string stands as it is, so that it can be what no JSON library would write."""
    return b64url((content if isinstance(content, str) else json.dumps(content)).encode())


def hmac_token(secret, header, claims):
    signed = f"{part(header)}.{part(claims)}"
    return f"{signed}.{b64url(hmac.digest(secret, signed.encode(), 'sha256'))}"


class Key:
    def __init__(self, alg="ES256", kid=None, bits=2048):
        self.alg, self.kid = alg, uuid.uuid4().hex if kid is None else kid
        if alg == "EdDSA":
            self.private = ed25519.Ed25519PrivateKey.generate()
        else:
            self.private = ec.generate_private_key(CURVES[alg][1]()) if alg in CURVES else rsa.generate_private_key(65537, bits)
        self.public = self.private.public_key()

    def number(self, value, size=None):
        return value.to_bytes(size or (self.public.key_size + 7) // 8, "big")

    def jwk(self, **more):
        if self.alg == "EdDSA":
            raw = self.public.public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
            members = {"kty": "OKP", "crv": "Ed25519", "x": b64url(raw)}
        elif self.alg in CURVES:
            point = self.public.public_numbers()
            members = {"kty": "EC", "crv": CURVES[self.alg][0], "x": b64url(self.number(point.x)), "y": b64url(self.number(point.y))}
        else:
            members = {"kty": "RSA", "n": b64url(self.number(self.public.public_numbers().n)), "e": "AQAB"}
        return members | ({"kid": self.kid} if self.kid else {}) | more

    def pem(self):
        return self.public.public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)

    def private_pem(self):
        return self.private.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())

    def signature(self, data, alg):
        if alg == "EdDSA":
            return self.private.sign(data)
        digest = getattr(hashes, f"SHA{alg[2:]}")()
        if alg in CURVES:
            return b"".join(map(self.number, utils.decode_dss_signature(self.private.sign(data, ec.ECDSA(digest)))))
        scheme = padding.PKCS1v15() if alg[0] == "R" else padding.PSS(padding.MGF1(digest), digest.digest_size)
        return self.private.sign(data, scheme, digest)

    def sign(self, claims, header=None, alg=None):
        """A header that is a dict adds to the usual one, and None in it removes a member."""
        alg = alg or self.alg
        if not isinstance(header, str):
            header = without_none({"alg": alg, "typ": "JWT", "kid": self.kid or None} | (header or {}))
        signed = f"{part(header)}.{part(claims)}"
        return f"{signed}.{b64url(self.signature(signed.encode(), alg))}"


def without_none(members):
    return {name: value for name, value in members.items() if value is not None}


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, document, status=200, **headers):
        body = document if isinstance(document, bytes) else json.dumps(document).encode()
        self.send_response(status)
        for name, value in {"Content-Type": "application/json", "Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        issuer, path = self.server, self.path.split("?")[0]
        issuer.requests.append((path, dict(self.headers)))
        try:
            if path in issuer.routes:
                issuer.routes[path](self)
            else:
                self.reply({}, 404)
        except OSError:
            pass

    do_POST = do_OPTIONS = do_GET


class Issuer(http.server.ThreadingHTTPServer):
    """`keys` are the published ones, and the last of them signs. `routes` has a function of a Handler for each path.
    With a `certificate` of credentials.py, it speaks TLS."""

    def __init__(self, alg="ES256", certificate=None):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        self.keys, self.requests, self.closed = [Key(alg)], [], threading.Event()
        self.discovery = {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}
        self.routes = {"/.well-known/openid-configuration": lambda asked: asked.reply(self.discovery),
                       "/keys": lambda asked: asked.reply(self.jwks())}
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.closed.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        pass

    def hang(self, _):
        """A route that never answers."""
        self.closed.wait(10 * PATIENCE)

    def jwks(self):
        return {"keys": [key.jwk() for key in self.keys]}

    def fetches(self):
        return sum(path == "/keys" for path, _ in self.requests)

    def claims(self, **more):
        """None removes a claim."""
        return without_none({"iss": self.url, "aud": AUDIENCE, "sub": "ann", "groups": ["ops"], "exp": int(time.time()) + 3600} | more)

    def token(self, **more):
        return self.keys[-1].sign(self.claims(**more))

    def definition(self, *rules, **more):
        """A rule is (claims, principal)."""
        rules = [{"claims": claims, "principal": principal} for claims, principal in rules]
        return without_none({"issuer": self.url, "audience": AUDIENCE, "rules": rules} | more)

    def register(self, admin, claims, principal, name="corp", status=201, **more):
        """Returns what the admin's node has fetched."""
        admin(f"PUT /v1/issuers/{name}", self.definition((claims, principal), **more), status)
        return fetched(admin, name)


def fetched(admin, name="corp"):
    return wait_until(lambda: not (fetch := admin(f"GET /v1/issuers/{name}")["fetch"])["pending"] and fetch, "a fetch")


def pod_token(principal):
    """Returns an issuer, and a token of it that looks like a pod's and names the principal."""
    key, account = Key("RS256"), {"name": "application", "uid": str(uuid.uuid4())}
    claims = {"iss": "https://kubernetes.default.svc.cluster.local", "aud": ["holdfast"], "exp": 2**33, "iat": 2**30, "nbf": 2**30,
              "jti": str(uuid.uuid4()), "sub": "system:serviceaccount:production:application",
              "kubernetes.io": {"namespace": "production", "node": account, "pod": account, "serviceaccount": account}}
    rules = [{"claims": {"sub": claims["sub"]}, "principal": principal}]
    return {"issuer": claims["iss"], "audience": "holdfast", "keys": {"keys": [key.jwk()]}, "rules": rules}, key.sign(claims)
