# SPDX-License-Identifier: GPL-2.0-or-later
"""Headless Chromium in front of the lab's Cockpit. Elements are named by CSS selectors."""
import os
import shutil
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

    def picture(self, name):
        if directory := os.environ.get("CFS_SCREENSHOTS"):
            time.sleep(0.5)  # for Cockpit's animations
            assert self.driver.save_screenshot(f"{directory}/{name}.png"), f"cannot write to {directory}"
