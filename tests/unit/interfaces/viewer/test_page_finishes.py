"""The real tracker behind the page: a long video becomes final, and so do the tracks of a fit to labels."""

import numpy as np
import pandas as pd
import pytest
from playwright.sync_api import expect

import everypoint
from everypoint.base.artifacts.runs.run_options import save_run_options
from everypoint.config.user import Config
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.recorded import RecordedSource, write_sources
from everypoint.interfaces.viewer.tracking.improving import Improver
from everypoint.pipeline.stages import frames
from everypoint.trackers.appearance import network
from tests.browser import until
from tests.shared import cached
from tests.stages import call
from tests.unit.applications.segmentation.made import saved
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_study import download
from tests.unit.trackers.quick.short_steps import shorten_steps

pytestmark = pytest.mark.slow
visit = test_page.visit
OPTIONS = {"appearance": {"steps": 5}, "flow": {"quality": "ultrafast"}, "semantic": None}
RECORD = """() => {
    window.seen = [];
    const left = document.getElementById("left");
    new MutationObserver(() => window.seen.push(left.textContent)).observe(left, { childList: true });
}"""


def results_of(folder, count):
    """The frames of a wall that moves to the right by 1 px per frame, in the results of a run with small options."""
    noise = np.random.default_rng(0).integers(0, 256, (made.HEIGHT // 4, made.WIDTH // 4, 3), np.uint8)
    video = saved(folder / "clip", [np.roll(noise.repeat(4, 0).repeat(4, 1), t, axis=1) for t in range(count)])
    call(frames, entry=only_entry(video), options={}, output=str(folder / "results/clip/frames/video.json"))
    write_sources(folder / "results", {"clip": RecordedSource.of([video], "")})
    save_run_options(folder / "results", Config.model_validate({"overrides": {"quick": OPTIONS}}))
    return folder / "results" / "clip"


def wait_until_final(page):
    until(page, lambda: page.evaluate("window.seen.some(Boolean) && window.seen.at(-1) === ''"))
    expect(page.locator("#message.bad")).to_have_count(0)


def test_a_long_video_becomes_final_part_by_part(visit, tmp_path, monkeypatch):
    shorten_steps(monkeypatch, 12, 3)
    steps, step = [], Improver.step
    monkeypatch.setattr(Improver, "step", lambda *arguments: steps.append(found := step(*arguments)) or found)
    results = results_of(tmp_path, 40)
    page = visit(results)
    page.evaluate(RECORD)
    page.mouse.click(*at(page, 8, 24))
    wait_until_final(page)
    assert len(steps) > 1
    table = pd.read_csv(download(page, "csv"))
    expected = everypoint.track(results, [(0, table.x[0], table.y[0])])
    np.testing.assert_allclose(table[["x", "y"]], expected.xy[:, 0], atol=0.01)  # the table's query is rounded
    assert table.x.tolist() == pytest.approx(8 + np.arange(40), abs=1)


def test_the_fit_to_labels_finishes(visit, tmp_path, monkeypatch):
    cached("resnet18")
    fits, fit = [], network.fit
    monkeypatch.setattr(network, "fit", lambda *arguments: fits.append(fit(*arguments)))
    results, labels = results_of(tmp_path, 12), tmp_path / "clip.queries.csv"
    labels.write_text("t,x,y,id\n0,20,24,nose\n11,31,24,nose\n")
    page = visit(results)
    page.click("#rows .name")
    page.locator("#frame").fill("5")
    expect(page.locator("#chosen p")).to_contain_text("visible")
    expect(page.locator("#left")).to_be_empty()
    page.evaluate(RECORD)
    page.keyboard.press("v")  # the third label
    wait_until_final(page)
    assert len(fits) == 1
    table = pd.read_csv(download(page, "csv"))
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    np.testing.assert_allclose(table[["x", "y"]], everypoint.track(results, labels).xy[:, 0], atol=0.001)
