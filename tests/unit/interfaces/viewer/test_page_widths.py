"""No button of the page is cut off in a narrow window."""

import pytest
from playwright.sync_api import expect

from tests.unit.interfaces.viewer import faked
from tests.unit.interfaces.viewer.test_page_tracks import at, visit  # noqa: F401

pytestmark = pytest.mark.slow
CUT_OFF = """controls => controls.filter(control => {
    const box = control.getBoundingClientRect();
    const reaches = x => control.contains(document.elementFromPoint(x, box.y + box.height / 2));
    return box.width && !(reaches(box.left + 2) && reaches(box.right - 2));
}).map(control => control.textContent)"""
MANY_PRESETS = "row => row.innerHTML = '<button>omnimotion-fast<small>AJ 50.0</small></button>'.repeat(12)"


@pytest.mark.parametrize("width", [1100, 1366])
def test_every_button_is_whole_and_the_picture_does_not_jump(visit, request, width):  # noqa: F811
    page = visit(faked.Faked())
    request.addfinalizer(lambda size=page.viewport_size: page.set_viewport_size(size))
    page.set_viewport_size({"width": width, "height": 700})
    controls, picture = page.locator(":is(header, #chosen) :is(button, select)"), page.locator("#panels")
    before = picture.bounding_box()
    page.mouse.click(*at(page, 20, 24))
    expect(page.locator("#left")).to_have_text("Draft, improving …")
    page.keyboard.press("ArrowRight")
    page.keyboard.press("o")
    expect(page.locator("#whole")).to_be_visible()
    assert controls.evaluate_all(CUT_OFF) == []
    assert picture.bounding_box() == before
    # More than any real state shows at once.
    page.locator(":is(header, #chosen) :is(div, button, select)").evaluate_all("all => all.map(e => e.hidden = false)")
    page.locator("#presets").evaluate(MANY_PRESETS)
    assert controls.evaluate_all(CUT_OFF) == []
