"""Pages in a real browser try to write."""
# tier: full
# needs: browser

import itertools
import pathlib
import re
import subprocess

import pytest
from api_client import Api
from browser import served

PAGE = """<body><script>
const node = "NODE", name = location.hostname;
const image = src => new Promise(done => Object.assign(new Image(), {onerror: done, referrerPolicy: "no-referrer", src}));
Promise.allSettled([
  fetch(`${node}/key`, {method: "POST", mode: "no-cors", body: `{"${name}-post":"v"}`}),
  image(`${node}/set?key=${name}-image&val=v`),
  fetch(`${node}/v1/kv/${name}-put`, {method: "PUT", headers: {Authorization: "Bearer t"}}).then(a => a.headers.has("ETag")),
]).then(all => document.body.textContent = "read=" + (all[2].value === true));
</script>"""

# Each URL becomes a request that would delete a key.
LOADS = {
    "text/html": """<link rel=stylesheet href="URL"><link rel=icon href="URL"><link rel=prefetch href="URL"><link rel=prerender href="URL">
        <link rel=preload as=image href="URL"><style>@import "URL"; body {background: url("URL")}</style><script src="URL"></script>
        <meta http-equiv=refresh content="0; url=URL"><img src="URL"><video src="URL" poster="URL"></video><iframe src="URL"></iframe>
        <iframe srcdoc="<img src='URL'>"></iframe><object data="URL"></object><embed src="URL">shown""",
    "image/svg+xml": '<svg xmlns="http://www.w3.org/2000/svg"><image href="URL" width="9" height="9"/>'
    '<use href="URL#a"/><text>shown</text></svg>',
    "application/xml": '<?xml-stylesheet type="text/css" href="URL"?><a><img xmlns="http://www.w3.org/1999/xhtml" src="URL"/>shown</a>',
}


@pytest.fixture(name="port")
def site_port(tmp_path):
    with served(tmp_path) as port:
        yield port


def open_in_chromium(url, directory):
    flags = "--headless --no-sandbox --disable-gpu --no-proxy-server --virtual-time-budget=5000 --dump-dom".split()
    flags += ["--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", f"--user-data-dir={directory}/profile"]
    return subprocess.run(["chromium", *flags, url], capture_output=True, text=True, timeout=120, check=True).stdout


def test_only_a_trusted_page_writes(nodes, port, tmp_path):
    node = nodes.node(http_origins=f"http://friend.test:{port}").start()
    api, page = Api(node), PAGE.replace("NODE", node.url)
    pathlib.Path(tmp_path, "index.html").write_text(page, encoding="utf-8")
    api("PUT /v1/kv/page", page, 201, Content_Type="text/html")

    def visit(url):
        shown = open_in_chromium(url, tmp_path)
        print(f"{url}: keys {sorted(api.keys())}")
        return shown

    assert "read=false" in visit(f"http://evil.test:{port}/")
    refusals = re.findall(r'"403".*} (\d+)', api.ask("GET /metrics").text)
    assert sum(map(int, refusals)) == 2, "the post and the image must have reached the node"
    assert "<script>" in visit(f"{node.url}/v1/kv/page")
    assert "the Host header" in visit(node.url.replace("127.0.0.1", "rebound.test") + "/set?key=rebound&val=v")
    assert "read=true" in visit(f"http://friend.test:{port}/")
    assert set(api.keys()) == {"page", "friend.test-post", "friend.test-put"}


@pytest.mark.parametrize("kind", LOADS)
def test_a_stored_page_loads_nothing(nodes, tmp_path, kind):
    """Under this name the origin is not trustworthy, so the browser sends no Sec-Fetch-Site, as to another machine."""
    node = nodes.node(http_origins="http://node.test").start()
    api, numbers = Api(node), itertools.count()
    api("PUT /v1/kv/page", re.sub("URL", lambda _: f"/del?key=victim{next(numbers)}", LOADS[kind]), 201, Content_Type=kind)
    api("POST /v1/batch", [{"put": {"key": f"victim{n}", "value": ""}} for n in range(next(numbers))])
    before = api.keys()
    assert "shown" in open_in_chromium(node.url.replace("127.0.0.1", "node.test") + "/v1/kv/page", tmp_path)
    assert sorted(api.keys()) == sorted(before)
