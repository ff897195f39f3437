"""A cluster whose mock issuer has the device flow, and people who use it with holdfastctl."""

import json
import os
import pathlib
import time
import urllib.parse
import uuid

from ctl import Ctl
from issuers import AUDIENCE, Issuer
from people import EVERYTHING, Team


class DeviceIssuer(Issuer):
    """A refresh token works once. `polls` are the errors that the next polls get, and `forms` is all that was posted."""

    def __init__(self, **how):
        super().__init__(**how)
        self.person, self.lifetime, self.renews = {}, 3600, True
        self.polls, self.forms, self.refresh_tokens = [], [], set()
        self.code = {"device_code": "a&b=c", "user_code": "WDJB-MJHT", "verification_uri": f"{self.url}/verify",
                     "expires_in": 600, "interval": 1}
        self.discovery |= {"token_endpoint": f"{self.url}/token", "device_authorization_endpoint": f"{self.url}/device"}
        self.routes |= {"/device": lambda asked: self.take_form(asked) and asked.reply(self.code), "/token": self.give_tokens}

    def take_form(self, asked):
        self.forms.append(form := dict(urllib.parse.parse_qsl(asked.rfile.read(int(asked.headers["Content-Length"])).decode())))
        return form

    def give_tokens(self, asked):
        form = self.take_form(asked)
        if form["grant_type"] != "refresh_token" and self.polls:
            return asked.reply({"error": self.polls.pop(0), "error_description": "no\x1b[2J"}, 400)
        try:
            if form["grant_type"] == "refresh_token":
                self.refresh_tokens.remove(form["refresh_token"])
        except KeyError:
            return asked.reply({"error": "invalid_grant"}, 400)
        now, successor = int(time.time()), uuid.uuid4().hex
        self.refresh_tokens.add(successor)
        token = self.token(iat=now, exp=now + self.lifetime, jti=uuid.uuid4().hex, **self.person)
        return asked.reply({"id_token": token} | ({"refresh_token": successor} if self.renews else {}))

    def renewals(self):
        return sum(form.get("grant_type") == "refresh_token" for form in self.forms)


class Company(Team):
    """The group ops of the issuer corp is the principal operators. `user` is a holdfastctl without a token."""

    def __init__(self, nodes, issuer, count=1, ca=None, **options):
        super().__init__(nodes, count, **options)
        self.issuer, self.user = issuer, Ctl(nodes, *self.cluster)
        self.file = pathlib.Path(nodes.directory, ".local/state/holdfast/sign-ins.json")
        self.root("PUT /v1/access/operators", EVERYTHING | {"token": "none"}, 201)
        issuer.register(self.root, {"groups": "ops"}, "operators", client_id=AUDIENCE, scopes=["openid", "groups"], ca=ca)

    def stored(self):
        return json.loads(self.file.read_text())

    def make_renewal_due(self, since_ms=1):
        """By default, it has been due for so long that the token counts as expired."""
        self.file.write_text(json.dumps([sign_in | {"renew_at": since_ms} for sign_in in self.stored()]))

    def save(self, name, content):
        path = os.path.join(self.nodes.directory, name)
        pathlib.Path(path + ".new").write_bytes(content if isinstance(content, bytes) else content.encode())
        os.rename(path + ".new", path)
        return path
