"""The dialog Supervision shows any pair of frames of a model."""

import dataclasses

import pytest
from playwright.sync_api import expect

from everypoint.base.artifacts.video import load_meta
from tests.unit.applications.inspection import made as inspected
from tests.unit.base.artifacts.made import save_video
from tests.unit.interfaces.viewer import made
from tests.unit.interfaces.viewer.test_page_answers import page_of
from tests.unit.supervision.long_tracks import made as world

pytestmark = pytest.mark.slow
DECODED_WIDTH = "image => image.decode().then(() => image.naturalWidth)"


def test_the_user_chooses_both_frames_by_their_numbers_in_the_source(window, tmp_path, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    video = made.make_results(tmp_path / "results", "clip") / "clip"
    meta = load_meta(video / "frames")
    save_video(video / "frames", made.frames(), dataclasses.replace(meta, start=100, stride=2))
    tracks = world.exact_tracks(frames=made.FRAMES, count=300)
    inspected.save_still_model(video, "quick", tracks)
    with page_of(window[0].context.browser, video.parent) as page:
        page.click("#supervision")
        captions, notes = page.locator("#supervision-panels figcaption"), page.locator("#supervision-notes")
        expect(captions.last).to_have_text("Frame 116: where the long tracks end")
        page.get_by_label("to frame").fill("106")
        page.keyboard.press("Enter")
        expect(captions.last).to_have_text("Frame 106: where the long tracks end")
        visible = tracks.visible[:, [0, 3]].all(axis=1).sum()
        expect(page.locator("#supervision-panels li").first).to_have_text(f"visible in both frames: {visible}")
        assert page.locator("#supervision-panels img").first.evaluate(DECODED_WIDTH) == 640
        for number, refusal in (("100", "two different frames"), ("103", "from 100 to 122, in steps of 2")):
            page.get_by_label("to frame").fill(number)
            page.keyboard.press("Enter")
            expect(notes).to_contain_text(refusal)
            expect(captions).to_have_count(0)
        page.keyboard.press("Escape")
        expect(notes).to_be_hidden()
