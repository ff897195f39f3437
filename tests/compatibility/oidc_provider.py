"""npm's oidc-provider on loopback, with one public client that must use PKCE, the device flow, and refresh tokens that rotate.

    with Provider(nodes, redirect_uris=[f"{node.url}/ui/"]) as provider:
        admin("PUT /v1/issuers/corp", provider.definition("operators"), 201)

Its login form takes any password: fill in `login` and `password`, submit, and submit the consent form that follows.
"""

import html
import json
import os
import re
import subprocess
import urllib.parse
import urllib.request

from install import from_npm, node_js
from nodes import PATIENCE, free_port, read_text, wait_until

PACKAGE = "oidc-provider@9.17.0"
CLIENT = "holdfast"
SCOPES = ["openid", "email", "groups", "offline_access"]
ACCOUNTS = {"ann": ["ops"], "bob": ["ops"], "eve": ["guests"]}
FORMS_MOST = 8


class Provider:
    """`accounts` has the groups of each name, whose address is NAME@example.org. ID tokens last for `lifetime` seconds."""

    def __init__(self, nodes, redirect_uris=(), accounts=None, lifetime=3600, refresh=True):
        environment = os.environ | nodes.environment() | {"NODE_PATH": from_npm("oidc-provider", PACKAGE)}
        port = free_port()
        self.url, self.log, self.asked = f"http://127.0.0.1:{port}", os.path.join(nodes.directory, f"oidc-provider-{port}.log"), 0
        settings = {"url": self.url, "client_id": CLIENT, "redirect_uris": list(redirect_uris), "accounts": accounts or ACCOUNTS,
                    "lifetime": lifetime, "refresh": refresh}
        command = [f"{node_js()}/node", os.path.join(os.path.dirname(__file__), "oidc_provider.mjs"), json.dumps(settings)]
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0)
        self.grants()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate(timeout=PATIENCE)

    def ask(self, command, argument=None):
        def answers():
            assert self.process.poll() is None, read_text(self.log)
            return re.findall(r"^answer (.*)\n", read_text(self.log), re.MULTILINE)[self.asked:]

        self.process.stdin.write(f"{json.dumps([command, argument])}\n".encode())
        answer = wait_until(answers, f"the provider's answer to {command}")[0]
        self.asked += 1
        return json.loads(answer)

    def rotate(self):
        """Signs with a new key from now on, and returns its id. The earlier keys stay published."""
        return self.ask("rotate")

    def withdraw(self):
        """Publishes only the key that signs."""
        self.ask("withdraw")

    def set(self, **changes):
        """Changes `lifetime`, `accounts` or `refresh` for the tokens to come."""
        self.ask("set", changes)

    def grants(self):
        """How often has the token endpoint given tokens, for each grant_type?"""
        return self.ask("grants")

    def definition(self, principal, group="ops"):
        """The issuer for Holdfast's API. It names people by their address."""
        return {"issuer": self.url, "audience": CLIENT, "client_id": CLIENT, "scopes": SCOPES, "name_claim": "email",
                "rules": [{"claims": {"groups": group}, "principal": principal}]}

    def approve(self, url, name):
        """Does what a person does in a browser with the device flow's verification_uri_complete."""
        assert url.startswith(f"{self.url}/"), url
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        body = None
        for _ in range(FORMS_MOST):
            with browser.open(url, body, PATIENCE) as answer:
                page = answer.read().decode()
            assert "@import" not in page
            if not (form := re.search(r'<form[^>]* action="([^"]*)"', page)):
                break
            fields = dict(re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)"', page))
            fields |= {"login": name, "password": "any"} if fields.get("prompt") == "login" else {}
            url, body = urllib.parse.urljoin(url, html.unescape(form[1])), urllib.parse.urlencode(fields).encode()
        assert "Sign-in Success" in page, page
