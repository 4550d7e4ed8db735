"""A browser without a window, and a server for it to visit.

``python -m tests.browser`` installs Debian's Chromium if there is none, or explains why it cannot (exit status 1).
"""

import contextlib
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator

import pytest
import uvicorn

# The first is Chromium without its user interface, which starts and draws much sooner.
NAMES = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome", "google-chrome-stable")
PATIENCE_MS = 120_000  # for a busy machine; what is right is seen at once
REQUIRED = "EVERYPOINT_REQUIRE_BROWSER"  # if this variable is set, a missing browser fails the tests that need it
OFFLINE = (  # so that Chromium connects to nothing but the pages of the tests
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-quic",
    "--no-first-run",
)


def installed() -> str | None:
    """The path of Chromium; None if there is none."""
    return next(filter(None, map(shutil.which, NAMES)), None)


def install() -> str | None:
    """Install Chromium with apt if it is missing. Returns why there is still none, or else None."""
    if installed():
        return None
    if not shutil.which("apt-get") or os.geteuid() != 0:
        return "installing it needs apt-get and root"
    apt = ["apt-get", "-qq", "-o", "Acquire::Retries=1", "-o", "Acquire::http::Timeout=20"]
    environment = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
    packages = NAMES[0], "fonts-dejavu-core"  # without a font, no text has a width
    for arguments in (["update"], ["install", "-y", "--no-install-recommends", *packages]):
        subprocess.run([*apt, *arguments], env=environment, stdout=subprocess.DEVNULL, check=False)
    return None if installed() else "apt-get could not install it"


@contextlib.contextmanager
def browser() -> Iterator:
    """The Chromium that is installed. Where there is none, the test is skipped, or fails if one is required."""
    from playwright.sync_api import expect, sync_playwright

    if (path := installed()) is None:
        (pytest.fail if os.environ.get(REQUIRED) else pytest.skip)(f"no browser is installed ({', '.join(NAMES)})")
    expect.set_options(timeout=PATIENCE_MS)
    with sync_playwright() as driver:
        opened = driver.chromium.launch(executable_path=path, args=[*OFFLINE, "--disable-gpu"])
        yield opened
        opened.close()


def drawn(page) -> None:
    """Wait until the page has drawn what it knows. Its canvases follow its state by one animation frame."""
    page.evaluate("() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")


def until(page, holds) -> None:
    """Let the page work until ``holds()`` is true."""
    deadline = time.monotonic() + PATIENCE_MS / 1000
    while not holds():
        assert time.monotonic() < deadline, "the condition never held"
        drawn(page)


def reload(page) -> None:
    """Reload the viewer once its server has all edits. It shows them sooner, and would ask whether to drop them."""
    until(page, lambda: page.get_attribute("#rows", "aria-busy") != "true")
    page.reload()
    until(page, page.locator("#busy").is_hidden)


@contextlib.contextmanager
def serving(application) -> Iterator[str]:
    """The address at which an application answers."""
    server = uvicorn.Server(uvicorn.Config(application, log_level="warning"))
    with socket.create_server(("127.0.0.1", 0)) as listening:
        thread = threading.Thread(target=server.run, kwargs={"sockets": [listening]})
        thread.start()
        try:
            yield "http://127.0.0.1:{1}".format(*listening.getsockname())
        finally:  # else a failed test would keep its process from ending
            server.should_exit = True
            thread.join()


if __name__ == "__main__":
    if reason := install():
        sys.exit(f"There is no Chromium, so the tests of the viewer's page and of the report are skipped: {reason}.")
