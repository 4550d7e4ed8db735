"""The verdict of ``make accuracy``."""

import contextlib

import numpy as np
import pytest

from benchmarks.accuracy import gate
from benchmarks.common.runs import first_table
from benchmarks.workflow.records import RESULTS, read_rows
from benchmarks.workflow.suites import catalogue

CLIPS, NOISE = 25, {"quick": 2.0}  # a standard error of 0.4


def run(scores):
    return {"quick": {f"clip-{n}": {"aj": aj, "seconds": 1, "megabytes": 1} for n, aj in enumerate(scores)}}


@pytest.mark.parametrize(("loss", "lowest", "highest"), [(0, 0, 2), (2, 90, 100)])
def test_noise_passes_and_a_real_loss_fails(loss, lowest, highest):
    random, before = np.random.default_rng(0), run([60] * CLIPS)
    changed = (run(random.normal(60 - loss, NOISE["quick"], CLIPS)) for _ in range(100))
    assert lowest <= sum(bool(gate.verdict(before, now, NOISE)[1]) for now in changed) <= highest


def test_the_worst_clip_is_named_and_a_missing_score_fails():
    table, fallen = gate.verdict(run([60, 60, 60]), run([61, 57, 62]), NOISE)
    assert (first_table(table)[0]["worst clip"], fallen) == ("clip-1 -3.0", [])
    assert gate.verdict(run([60, 60]), run([60, np.nan]), NOISE)[1] == ["quick"]


def test_the_noise_of_every_tracker_is_measured():
    measured = {row["tracker"].strip("`") for row in read_rows(RESULTS / "noise.csv") if float(row[gate.NOISE]) > 0}
    assert measured == {name for suite in catalogue().gate for name in suite.trackers}


def test_clips_that_have_trained_the_earlier_weights_are_left_out(tmp_path, monkeypatch):
    monkeypatch.setattr(gate, "is_available", lambda _: True)
    regressions = tmp_path / "everypoint" / "trackers" / "confidence" / "weights.json"
    regressions.parent.mkdir(parents=True)
    regressions.write_text('{"draft": {}}')

    def sources(checkout):
        side = gate.Side(checkout, left_out=gate.training_sources(checkout))
        return {clips.source for suite in side.suites() for clips in suite.clips}

    assert sources(tmp_path) == {"robots", "long", "scene"}
    assert sources(gate.ROOT) == {"whole", "short", "robots", "long", "scene"}


@pytest.mark.parametrize(
    ("digest", "flags", "measures"),
    [("same", [], False), ("other", [], True), ("same", ["--overrides", "{quick: {focus: false}}"], True)],
)
def test_nothing_is_tracked_if_both_sides_are_the_same(digest, flags, measures, monkeypatch):
    def measure_both(*_):
        raise StopIteration

    monkeypatch.setattr("sys.argv", ["gate.py", *flags])
    monkeypatch.setattr(gate, "earlier_checkout", lambda _, folder: folder)
    monkeypatch.setattr(gate, "training_sources", lambda _: ())
    monkeypatch.setattr(gate.digests, "package_digest", lambda of=gate.ROOT: "same" if of == gate.ROOT else digest)
    monkeypatch.setattr(gate, "measure_both", measure_both)
    with pytest.raises(StopIteration) if measures else contextlib.nullcontext():
        gate.main()
