"""Tracks of videos with a varying frame rate: a keyframe has the position of the frame that a program shows there."""

import dataclasses

import numpy as np
import pytest

from everypoint.applications.exports.formats import after_effects, write
from everypoint.base.artifacts.rates import steady, steady_rate
from tests.unit.applications.report.made import tracks_of

RATE = 30
PHONE = np.concatenate([np.arange(20) / 30, 20 / 30 + np.arange(30) / 15])  # half as many frames once it gets darker


def filmed(times, **meta):
    """A point that moves by 90 pixels per second, in frames taken at these times."""
    xy = np.stack([40 + 90 * times, np.full(len(times), 50.0)], -1)[:, None]
    made = tracks_of(xy, (120, 400), fps=(len(times) - 1) / times[-1])
    return dataclasses.replace(made, meta={"times": times.round(4).tolist(), **meta})


@pytest.mark.parametrize("jitter", [0.0, 0.002])
def test_keyframes_are_where_the_picture_shows_the_point(jitter):
    """Against the definition: at any time a player shows the last frame that has begun."""
    times = PHONE + np.random.default_rng(0).uniform(0, jitter, len(PHONE))
    times -= times[0]
    found = steady(filmed(times))
    assert found.fps == RATE
    assert found.source_frames.tolist() == list(range(len(found.xy)))
    for k, (x, _) in enumerate(found.xy[:, 0]):
        shown = times[times <= k / RATE + 0.25 / RATE][-1]
        assert x == pytest.approx(40 + 90 * shown, abs=0.02)


def test_exports_for_compositors_use_them_and_say_so(tmp_path, caplog):
    tracks = filmed(PHONE)
    write(tracks, tmp_path / "ae", "after-effects")
    (file,) = (tmp_path / "ae").glob("track-*.txt")
    assert "\tUnits Per Second\t30\n" in file.read_text()
    assert "\n\t30\t130.0000\t50.0000\t0\t\n" in file.read_text()  # after one second
    assert "its frame rate varies" in caplog.text
    assert "ffmpeg -i IN.mp4 -r 30 OUT.mp4" in caplog.text
    assert after_effects(steady(tracks), 0) == file.read_text()


def test_frames_that_were_not_tracked_get_no_keyframe():
    tracks = filmed(PHONE[::2], stride=2)
    found = steady(tracks)
    assert found.seen[:, 0].sum() == len(tracks.xy)
    assert found.xy[found.seen[:, 0], 0].tolist() == tracks.xy[:, 0].tolist()


def test_even_videos_stay_as_they_are():
    tracks = dataclasses.replace(filmed(PHONE), meta={})
    assert steady(tracks) is tracks


@pytest.mark.slow_repeats
@pytest.mark.parametrize("rate", [15, 24, 25, 30, 60, 120])
def test_usual_rates_are_recognised(rate):
    steps = np.random.default_rng(1).choice([1, 1, 1, 2, 4], 200) / rate
    assert steady_rate(np.cumsum(steps) + np.random.default_rng(2).uniform(0, 0.02 / rate, 200)) == rate
