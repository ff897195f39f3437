"""Debian's Chromium, driven as a person would: by the texts of buttons and labels."""

import contextlib
import functools
import http.server
import os
import threading

from nodes import BUILD, PATIENCE, wait_until
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service

# A name of this machine that Chromium treats like another machine: no secure context, and no Sec-Fetch-Site.
REMOTE = "remote"
FLAGS = [
    *"--headless --disable-gpu --disable-dev-shm-usage --no-proxy-server --hide-scrollbars --disable-extensions".split(),
    *"--disable-background-networking --disable-component-update --disable-sync".split(),
    f"--host-resolver-rules=MAP {REMOTE} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    *(["--no-sandbox"] if os.geteuid() == 0 else []),
]
SCREENSHOTS = os.path.join(BUILD, "screenshots")
# The dialog on top, or else the page.
FRONT = "(//body | //dialog[@open])[last()]"


@contextlib.contextmanager
def served(folder):
    """The port on 127.0.0.1 of a web server for its files."""
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


class Browser:
    def __init__(self, directory):
        options = webdriver.ChromeOptions()
        options.arguments.extend(FLAGS)
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        service = Service("/usr/bin/chromedriver", env={"PATH": os.environ["PATH"], "HOME": directory, "TMPDIR": directory})
        self.driver = webdriver.Chrome(service=service, options=options)
        self.driver.set_page_load_timeout(PATIENCE)
        self.run = self.driver.execute_script

    def screen(self, width=1280, height=900, scheme="light"):
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def open(self, node, view, host="127.0.0.1"):
        self.driver.get(f"{node.url.replace('127.0.0.1', host)}/ui/#{view}")

    def find(self, path):
        return wait_until(lambda: self.driver.find_elements("xpath", FRONT + path), path)[-1]

    def click(self, text, row=None):
        """`row` is how the first cell of its row begins."""
        within = f"//tr[starts-with(td, '{row}')]" if row else ""

        def clicked():
            try:
                self.find(f"{within}//*[self::a or self::button][.='{text}'][not(@disabled)]").click()
                return True
            except StaleElementReferenceException:  # a live table has replaced it, so nothing was clicked
                return False

        wait_until(clicked, f"a click on {text}")

    def confirm(self, verb):
        self.click(verb)
        self.expect("dialog", [])

    def field(self, label):
        return self.find(f"//label[starts-with(span, '{label}')]/*[2]")

    def fill(self, **texts):
        for label, text in texts.items():
            field = self.field(label)
            field.clear()
            field.send_keys(text)

    def choose(self, **values):
        """Sets lists and dates, for which typing depends on the locale."""
        for label, value in values.items():
            self.run("arguments[0].value = arguments[1]; arguments[0].dispatchEvent(new Event('change'))", self.field(label), value)

    def follow(self, name):
        """Opens a row of the list of folders and keys, or of versions."""
        self.find(f"//li/a[code='{name}' or span/b='{name}']").click()

    def edit(self, text):
        """Replaces the text of the editor, as by pasting."""
        self.find("//*[@class='CodeMirror-scroll']").click()
        self.control("a")
        self.driver.execute_cdp_cmd("Input.insertText", {"text": text})
        wait_until(lambda: self.edited() == text, "the text in the editor")

    def edited(self):
        return self.run("return document.querySelector('.CodeMirror')?.CodeMirror.getValue()")

    def control(self, key):
        webdriver.ActionChains(self.driver).key_down(webdriver.Keys.CONTROL).send_keys(key).key_up(webdriver.Keys.CONTROL).perform()

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent)", selector)

    def expect(self, selector, texts):
        wait_until(lambda: self.texts(selector) == texts, f"{texts} in {selector}")

    def see(self, text, selector="body"):
        wait_until(lambda: text in "".join(self.texts(selector)), f"{text!r} in {selector}")

    def shoot(self, name):
        os.makedirs(SCREENSHOTS, exist_ok=True)
        assert self.driver.save_screenshot(f"{SCREENSHOTS}/{name}.png")

    def shoot_both(self, name):
        """On a phone, which the page must fit, and on a desktop."""
        self.screen(360, 800)
        assert self.run("return document.documentElement.scrollWidth") == 360, name
        assert self.run("return [...document.querySelectorAll('dialog')].every((d) => d.scrollWidth <= d.clientWidth)"), name
        self.shoot(f"phone-{name}")
        self.screen()
        self.shoot(name)

    def errors(self):
        """Exceptions and breaches of the policy since the last call. A refused request is neither."""
        return [line["message"] for line in self.driver.get_log("browser") if line["source"] != "network"]
