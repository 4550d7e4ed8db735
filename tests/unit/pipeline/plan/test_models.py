"""Plans of motion models: what long tracks are made from, and what people are told."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.config.cost import Size
from everypoint.config.presets import load_preset
from everypoint.errors import ConfigError
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.plan import advice as advising
from everypoint.pipeline.plan.advice import unproven
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.estimate import estimate, jobs_of, total, with_inputs
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.videos import Videos
from everypoint.pipeline.plan.weights import weights_of
from tests.unit.pipeline.plan.made import written


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    add_video("a", 3), add_video("b", 3)


def add_video(name, frames):
    Path("videos", name).mkdir(parents=True)
    for t in range(frames):
        cv2.imwrite(f"videos/{name}/{t}.png", np.zeros((32, 32, 3), np.uint8))


def needs_of(*methods, device="cpu", **overrides):
    keys = {"methods": methods, "device": device, "overrides": overrides, "overlay": {"enabled": False}}
    return Needs(make_plan(keys, "c.yaml"))


def advice(needs):
    return advising.advice(needs, coming=lambda _: True)


def stores_frames(needs, video):
    wanted = [step for steps in needs.plan.video(video).wanted.values() for step in steps]
    return any(step.stage.name == "frames" for step in with_inputs(needs, wanted))


def stages(needs, video="a"):
    return sorted(job.stage for job in jobs_of(needs, video) if job.stage not in ("frames", "queries", "tracks"))


def long_tracks_of(needs):
    return {name for stage, name in needs.plan.video("a").steps if stage == "long_tracks"}


def test_the_fast_presets_share_their_long_tracks():
    needs = needs_of("motion-model", "cadex-fast", "omnimotion-fast")
    assert stages(needs) == ["long_tracks", "optimize", "optimize", "optimize"]
    assert {name for preset in needs.plan.presets.values() for _, name in preset.weights_used()} == {
        "dinov2-vits14",
        "resnet18",
    }
    other = needs_of("motion-model", "cadex-fast", **{"cadex-fast": {"long_tracks": {"losses": {"depth": 1}}}})
    assert long_tracks_of(other) == long_tracks_of(needs)


def test_a_published_preset_takes_long_tracks_in_place_of_its_matches():
    assert "matches" in stages(needs_of("cadex"))
    assert stages(needs_of("cadex", cadex={"long_tracks": {}})) == [
        "depth",
        "features",
        "filter",
        "flow",
        "long_tracks",
        "optimize",
    ]


@pytest.fixture
def lengths(monkeypatch):
    """The frames of 854x480 that the headers of the videos state."""
    found = {"a": 3, "b": 3}
    monkeypatch.setattr(Videos, "source_size", lambda _, name: Size(found[name], 480, 854))
    return found


def test_a_long_video_has_one_job_per_window_and_no_stored_frames(lengths):
    lengths |= {"a": 600, "b": 601}
    needs = needs_of("motion-model")
    assert stages(needs, "a") == ["long_tracks", "optimize"]
    assert stages(needs, "b") == ["optimize"] + 8 * ["window"]
    assert [stores_frames(needs, video) for video in "ab"] == [True, False]
    assert weights_of(needs.plan, [("window", "motion-model")]) == ["dinov2-vits14", "resnet18"]


def test_frames_are_stored_only_for_the_methods_of_that_video(lengths):
    lengths |= {"a": 601, "b": 601}
    plan = make_plan({"methods": ["quick", "alltracker"], "per_video": {"b": {"methods": ["quick"]}}}, "c.yaml")
    assert [stores_frames(Needs(plan), video) for video in "ab"] == [True, False]


def test_the_cost_of_a_published_preset_grows_linearly(lengths):
    lengths |= {"a": 250, "b": 1800}
    needs = needs_of("omnimotion", device="cuda")
    short, long = (total(jobs_of(needs, video)).pairs for video in "ab")
    assert 6 * short < long < 12 * short
    (sentence,) = advice(needs)
    assert sentence.startswith("omnimotion fits b in overlapping windows of up to 250 frames (9 jobs)")


def test_a_window_job_requests_the_time_of_all_its_shots(lengths):
    lengths |= {"a": 400, "b": 400}
    needs = needs_of("omnimotion", device="cuda")
    jobs = needs.plan.step("a", "window").jobs()
    one = needs.minutes(jobs[0])
    assert one == needs.minutes(jobs[1])
    meta = {"frames": 400, "cuts": list(range(28, 197, 28))}  # seven shots, and one of 204 frames
    atomic.write_json(
        written(needs.plan, "a", "frames", "video.json"), meta
    )  # the same plan, after the job that finds the cuts
    fit = costs.optimize(needs.plan.videos.size("a")._replace(frames=28), load_preset("omnimotion")).seconds
    assert 7 * fit < needs.cost(jobs[0]).seconds < 8 * fit
    assert needs.minutes(jobs[0]) > 4 * one
    assert needs.minutes(jobs[1]) == one
    assert total(jobs_of(needs, "a")).gpu_seconds > 2 * total(jobs_of(needs, "b")).gpu_seconds


def test_what_will_be_refused_is_told_first_and_the_users_tracks_get_windows(lengths):
    lengths |= {"a": 1, "b": 601}
    needs = needs_of("motion-model", **{"motion-model": {"sparse": {"tracks": {}}}})
    (few,) = (line for line in estimate(needs.plan).lines if line.startswith("REFUSED"))
    assert "Fewer than 2 frames of a" in few
    assert "window" in stages(needs, "b")
    assert "window" not in stages(needs_of("cadex", cadex={"sparse": {"tracks": {}}}), "b")  # it may be a table


@pytest.mark.parametrize("name", ["cadex-fast", "omnimotion-fast"])
def test_a_fast_preset_reserves_a_gpu_only_for_its_training(lengths, name):
    lengths["a"] = 96
    assert [job.stage for job in jobs_of(needs_of(name, device="auto"), "a") if job.work.gpu_seconds] == ["optimize"]


def test_jobs_are_sized_by_the_points_that_they_track(lengths):
    lengths["a"] = 500

    def seconds():
        needs = needs_of("quick")
        return needs.seconds(needs.plan.step("a", "tracks"))

    grid = seconds()
    Path("videos/a.queries.csv").write_text("t,x,y\n" + 20_000 * "0,1,1\n")
    assert seconds() > 3 * grid
    atomic.save_npz(written(needs_of("quick").plan, "a", "queries", "queries.npz"), queries=np.zeros((5, 3)))
    assert seconds() < grid


def test_hours_without_a_gpu_are_announced():
    (sentence,) = advice(needs_of("quick", "omnimotion", "omnimotion-fast"))
    assert sentence.startswith("omnimotion needs a GPU: on a CPU its optimisation takes about 1999 hours for 2 videos")
    assert "omnimotion-fast takes minutes" in sentence
    assert not list(advice(needs_of("omnimotion", device="cuda")))


def test_cadex_as_published_warns_once_for_all_videos():
    (sentence,) = advice(needs_of("cadex", "cadex-fast", device="cuda"))
    assert sentence.startswith("cadex learns from pairwise matches")
    assert not list(advice(needs_of("cadex", device="cuda", cadex={"long_tracks": {}})))


def test_cadex_warns_of_its_depth_losses_only_for_depth_files_without_a_scale():
    def warns(**changes):
        return "outweigh the flow loss" in unproven("cadex", load_preset("cadex", {"cadex": changes}))

    assert not warns()
    assert warns(depth={"kind": "file"})
    assert not warns(depth={"kind": "file"}, model={"prior_scale": 0.125})
    assert not warns(depth={"kind": "file"}, model={"median_depth": 1})


def test_a_field_cannot_stop_early():
    with pytest.raises(ConfigError, match="field learns last"):
        load_preset("omnimotion-fast", {"omnimotion-fast": {"optimize": {"max_seconds": 5}}})
