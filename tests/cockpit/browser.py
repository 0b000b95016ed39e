# SPDX-License-Identifier: GPL-2.0-or-later
"""Headless Chromium in front of the lab's Cockpit. Elements are named by CSS selectors."""
import os
import shutil
import sys
import time

from selenium import webdriver
from selenium.common import exceptions
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.support.ui import WebDriverWait

DEADLINE_S = 120
FLAGS = """--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking
    --disable-component-update --disable-sync --disable-dev-shm-usage --no-proxy-server
    --hide-scrollbars""".split()
NOT_YET = (exceptions.StaleElementReferenceException, exceptions.ElementNotInteractableException,
           exceptions.ElementClickInterceptedException)
DIALOG = "dialog:last-of-type"
SUBMIT = f"{DIALOG} .primary:not([aria-disabled])"
OUTCOMES = f"aside .notice, {DIALOG} .notice"


def labelled(name):
    return f'[aria-label="{name}"]'


class Browser:
    def __enter__(self):
        options = webdriver.ChromeOptions()
        for flag in FLAGS + (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(flag)
        options.ignore_local_proxy_environment_variables()
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.js = self.driver.execute_script
        self.resize(1440, 1000)
        return self

    def __exit__(self, error, *_):
        try:
            if error:
                print(self.text("body"), *self.errors(), sep="\n")
                self.picture("failure")
        finally:
            self.driver.quit()

    def log_in(self, user):
        self.driver.execute_cdp_cmd("Network.clearBrowserCookies", {})
        self.driver.get("http://127.0.0.1:9090/cfs")
        self.fill("#login-user-input", user)
        self.fill("#login-password-input", os.environ["CFS_PASSWORD"] + "\n")
        self.enter_page()

    def enter_page(self):
        self.driver.switch_to.frame(self.find('iframe[name$="/cfs"][data-loaded]'))
        self.find(".process")

    def become_administrator(self):
        self.driver.switch_to.default_content()
        self.click("#super-user-indicator button")
        self.sees("[role=dialog]", "You now have administrative access")
        self.click("[role=dialog] footer button")
        self.enter_page()
        self.find(labelled("Drain node1"))

    def until(self, what, condition):
        return WebDriverWait(self.driver, DEADLINE_S, 0.25, NOT_YET).until(lambda _: condition(), what)

    def find(self, selector):
        return self.until(selector, lambda: self.driver.find_element("css selector", selector))

    def count(self, selector):
        return self.js("return document.querySelectorAll(arguments[0]).length", selector)

    def text(self, selector):
        return self.js("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def texts(self, selector):
        return self.js("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText)", selector)

    def sees(self, selector, text):
        self.until(f"{text!r} in {selector}", lambda: text in self.text(selector))

    def click(self, selector):
        self.until(f"a click on {selector}", lambda: self.find(selector).click() or True)

    def type(self, selector, *keys):
        self.until(f"keys for {selector}", lambda: self.find(selector).send_keys(*keys) or True)

    def activate(self, selector):
        """Unlike a click, this cannot miss when an update shifts the page."""
        self.type(selector, webdriver.Keys.ENTER)

    def fill(self, selector, text):
        keys = webdriver.Keys
        self.type(selector, keys.CONTROL, "a", keys.NULL, keys.DELETE, text)

    def enter(self, **values):
        """Fills in the fields of the front dialog. An underscore in a name stands for a dash."""
        for name, value in values.items():
            field = f'{DIALOG} [name="{name.replace("_", "-")}"]'
            if self.find(field).tag_name == "select":
                self.click(f'{field} option[value="{value}"]')
            else:
                self.fill(field, value)

    def submit(self, outcome):
        self.activate(SUBMIT)
        self.until(f"the outcome {outcome!r}", lambda: any(outcome in text for text in self.texts(OUTCOMES)))

    def close_dialog(self):
        before = self.count("dialog")
        self.press(webdriver.Keys.ESCAPE)
        self.until("the dialog closes", lambda: self.count("dialog") == before - 1)

    def row(self, card, word):
        """The text of the card's first row that has the word."""
        return next((row for row in self.texts(f"{labelled(card)} tbody tr") if word in row), "")

    def sees_row(self, card, word, text):
        self.until(f"{text!r} beside {word!r} in {card}", lambda: text in self.row(card, word))

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def has_focus(self, selector):
        return self.js("return document.activeElement.matches(arguments[0])", selector)

    def resize(self, width, height):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def prefer(self, scheme):
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def errors(self):
        """Those of our page since the last call."""
        return [line["message"] for line in self.driver.get_log("browser")
                if line["level"] == "SEVERE" and "/cfs/" in line["message"]]

    def overflowing(self):
        return self.js("""return [...document.querySelectorAll('html, .card, .node, .notice, dialog')]
            .filter(e => e.scrollWidth > e.clientWidth || e.offsetWidth > innerWidth).map(e => e.innerText)""")

    def survey(self, name):
        """Checks that the page fits a wide, a medium and a narrow screen, and takes pictures in both styles."""
        for shape, width, height in ("narrow", 375, 3000), ("medium", 1100, 1500), ("wide", 1440, 1500):
            self.resize(width, height)
            self.until(f"a {shape} page", lambda: width - 300 < self.js("return innerWidth") <= width)
            self.until(f"all fits a {shape} page", lambda: not self.overflowing())
            self.js("scrollTo(0, 0)")
            for scheme in "dark", "light":
                self.prefer(scheme)
                self.picture(f"{name}-{shape}-{scheme}")
        self.resize(1440, 1000)

    def picture(self, name):
        if directory := os.environ.get("CFS_SCREENSHOTS"):
            time.sleep(0.5)  # for Cockpit's animations
            assert self.driver.save_screenshot(f"{directory}/{name}.png"), f"cannot write to {directory}"


def play(scenes):
    """Plays all scenes, or those that the command line names. An error in the page's script fails a scene."""
    by_name = {scene.__name__: scene for scene in scenes}
    with Browser() as page:
        for name in sys.argv[1:] or by_name:
            print(time.strftime("%T"), name.replace("_", " "))
            by_name[name](page)
            errors = page.errors()
            assert not errors, errors
