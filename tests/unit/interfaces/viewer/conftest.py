"""One browser for all tests of the page."""

from collections.abc import Iterator

import pytest
from playwright.sync_api import Dialog, Page

from tests.browser import PATIENCE_MS, browser
from tests.unit.interfaces.viewer import made


@pytest.fixture(autouse=True)
def _closed() -> Iterator[None]:
    """Nothing goes on after a test."""
    yield
    while made.OPENED:
        made.OPENED.pop().close()


@pytest.fixture(scope="package")
def window() -> Iterator[tuple[Page, list[object]]]:
    """A window that all tests share, because opening one takes longer than most of them; and what went wrong in it."""
    with browser() as chromium:
        page = chromium.new_context(viewport={"width": 900, "height": 700}).new_page()
        page.context.set_default_timeout(PATIENCE_MS)
        errors: list[object] = []

        def answer(dialog: Dialog) -> None:
            if dialog.type != "beforeunload":
                errors.append(dialog.message)
            dialog.accept()

        page.on("pageerror", errors.append)
        page.on("dialog", answer)
        yield page, errors
