"""A browser without a window, and a server for it to visit."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import threading
from collections.abc import Iterator

import pytest
import uvicorn

NAMES = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")


@contextlib.contextmanager
def browser() -> Iterator:
    """The Chromium that is installed; skips the test where there is none."""
    from playwright.sync_api import expect, sync_playwright

    path = next(filter(None, map(shutil.which, NAMES)), None)
    if path is None:
        pytest.skip(f"no browser is installed ({', '.join(NAMES)})")
    expect.set_options(timeout=120_000)  # on a busy machine; what is right is seen at once
    with sync_playwright() as driver:
        alone = ["--no-sandbox"] if os.geteuid() == 0 else []  # Chromium refuses to run as root with one
        opened = driver.chromium.launch(executable_path=path, args=alone)
        yield opened
        opened.close()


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
