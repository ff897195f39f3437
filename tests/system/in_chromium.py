"""`make browser`: pages in a real browser try to write. `make check` leaves this out, because it starts Chromium four times."""

import functools
import http.server
import pathlib
import re
import subprocess
import threading

import pytest
from api_client import Api

PAGE = """<body><script>
const node = "NODE", name = location.hostname;
const image = src => new Promise(done => Object.assign(new Image(), {onerror: done, referrerPolicy: "no-referrer", src}));
Promise.allSettled([
  fetch(`${node}/key`, {method: "POST", mode: "no-cors", body: `{"${name}-post":"v"}`}),
  image(`${node}/set?key=${name}-image&val=v`),
  fetch(`${node}/v1/kv/${name}-put`, {method: "PUT", headers: {Authorization: "Bearer t"}}).then(a => a.headers.has("ETag")),
]).then(all => document.body.textContent = "read=" + (all[2].value === true));
</script>"""


@pytest.fixture(name="port")
def site_port(tmp_path):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)) as site:
        threading.Thread(target=site.serve_forever).start()
        yield site.server_port
        site.shutdown()


def test_only_a_trusted_page_writes(nodes, port, tmp_path):
    node = nodes.node(http_origins=f"http://friend.test:{port}").start()
    api, page = Api(node), PAGE.replace("NODE", node.url)
    pathlib.Path(tmp_path, "index.html").write_text(page, encoding="utf-8")
    api("PUT /v1/kv/page", page, 201, Content_Type="text/html")

    def visit(url):
        flags = "--headless --no-sandbox --disable-gpu --no-proxy-server --virtual-time-budget=5000 --dump-dom".split()
        flags += ["--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", f"--user-data-dir={tmp_path}/profile"]
        shown = subprocess.run(["chromium", *flags, url], capture_output=True, text=True, timeout=120, check=True).stdout
        print(f"{url}: keys {sorted(api.keys())}")
        return shown

    assert "read=false" in visit(f"http://evil.test:{port}/")
    refusals = re.findall(r'"403".*} (\d+)', api.ask("GET /metrics").text)
    assert sum(map(int, refusals)) == 2, "the post and the image must have reached the node"
    assert "<script>" in visit(f"{node.url}/v1/kv/page")
    assert "the Host header" in visit(node.url.replace("127.0.0.1", "rebound.test") + "/set?key=rebound&val=v")
    assert "read=true" in visit(f"http://friend.test:{port}/")
    assert set(api.keys()) == {"page", "friend.test-post", "friend.test-put"}
