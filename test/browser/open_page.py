"""Keeps the status page open in a narrow window, with its node cards selected.

Usage: open_page.py URL PROFILE_FOLDER
It prints a line whenever the page has changed.
"""
import os
import shutil
import signal
import sys
import time

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

DESCRIBE = r"""
const wasSelected = !getSelection().isCollapsed;
if (!wasSelected) getSelection().selectAllChildren(byId("nodes"));
return [`width ${document.documentElement.scrollWidth}`,
        wasSelected ? "selected" : "not selected",
        `[${byId("summary").textContent}]`,
        document.body.innerText.replace(/\s+/g, " ")].join(", ");
"""

options = webdriver.ChromeOptions()
for flag in ("headless", "disable-gpu", "disable-quic", "no-first-run",
             "disable-sync", "disable-background-networking",
             "disable-component-update", "no-proxy-server",
             f"user-data-dir={sys.argv[2]}"):
    options.add_argument(f"--{flag}")
if os.geteuid() == 0:
    options.add_argument("--no-sandbox")
options.add_experimental_option(
    "mobileEmulation", {"deviceMetrics": {"width": 320, "height": 640}})
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
service = Service(shutil.which("chromedriver"))
with webdriver.Chrome(options=options, service=service) as browser:
    browser.get(sys.argv[1])
    last = None
    while True:
        now = browser.execute_script(DESCRIBE)
        if now != last:
            print(now, flush=True)
        last = now
        time.sleep(0.1)
