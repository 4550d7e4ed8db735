"""A stopped fit is a model, goes on under another name or length, and otherwise says why it starts again."""

import contextlib
import shutil
import signal
from pathlib import Path

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.config.reading.checking import deep_merge
from everypoint.errors import InputError
from everypoint.motion.files import read_model
from everypoint.motion.training.trainer import Trainer
from everypoint.pipeline.jobs import resuming
from everypoint.pipeline.plan import stopped
from everypoint.pipeline.plan.make import make_plan
from tests.unit.motion.omnimotion.test_ray_trainers import FIELD, NVP
from tests.unit.motion.training.made import jsonl, same_state
from tests.unit.motion.training.test_loop import timeless
from tests.workflow.conftest import add_scene, frames_of

pytestmark = pytest.mark.slow
COMMON = {
    "flow": {"kind": "dis", "quality": "ultrafast", "gaps": [1, 2]},
    "features": None,
    "matches": {"per_pair": 32},
    "model": {"losses": {"ramp_steps": 10}, "sampler": {"pairs": 3, "points": 16}},  # so every schedule acts
    "optimize": {"steps": 8, "log_every": 3, "tensorboard": False},
}
PINNED = {
    "omnimotion": {
        "model": {"nvp": NVP, "field": FIELD, "sampler": {"mining": "error-maps"}, "losses": {"mask_near": 0.3}}
    },
    "omnimotion-depth": {"model": {"nvp": NVP, "sampler": {"hard_share": 0}}, "depth": None},
    "cadex": {
        "model": {"blocks": 2, "plane_resolutions": [4], "plane_channels": 4},
        "depth": None,
        "sparse": {"mutual": None},
    },
}


def options_of(preset, steps=8, **changes):
    return deep_merge(deep_merge(deep_merge(COMMON, PINNED[preset]), {"optimize": {"steps": steps}}), changes)


def fit(preset, folder, steps, stop_after=None):
    """Fit in Python, and press Ctrl-C after a step. Returns the steps that were taken."""
    taken, step = [], Trainer.step

    def noting(self, number):
        taken.append(number)
        if number + 1 == stop_after:
            signal.raise_signal(signal.SIGINT)
        return step(self, number)

    with pytest.MonkeyPatch.context() as patch, contextlib.suppress(KeyboardInterrupt):
        patch.setattr(Trainer, "step", noting)
        everypoint.fit(
            frames_of("two_planes", 4), preset, options=options_of(preset, steps), folder=folder, device="cpu"
        )
    return taken


def only(folder, pattern):
    (path,) = folder.glob(f"optimize/*/{pattern}")
    return path


@pytest.mark.parametrize("preset", PINNED)
def test_a_stopped_and_lengthened_fit_equals_one_that_was_longer_from_the_start(preset, tmp_path):
    whole, parts = tmp_path / "whole", tmp_path / "parts"
    assert fit(preset, whole, 13) == list(range(13))
    assert fit(preset, parts, 8, stop_after=7) + fit(preset, parts, 13) == list(range(13))
    expected, found = only(whole, "model.pt"), only(parts, "model.pt")
    assert same_state(read_model(found).state_dict(), read_model(expected).state_dict())
    assert timeless(jsonl(found.parent)) == timeless(jsonl(expected.parent))
    assert not list(parts.rglob("checkpoints"))


def test_a_checkpoint_is_the_model_of_its_step_and_says_that_it_is_unfinished(tmp_path, caplog):
    fit("cadex", tmp_path / "short", 5)
    fit("cadex", tmp_path / "stopped", 8, stop_after=5)
    checkpoint, points = only(tmp_path / "stopped", "checkpoints/*.pt"), [[0, 20, 30]]
    expected = everypoint.load_model(only(tmp_path / "short", "model.pt")).track(points).xy
    everypoint.load_model(checkpoint).save(tmp_path / "saved.pt")
    for path in (checkpoint, checkpoint.parents[1], tmp_path / "saved.pt"):
        caplog.clear()
        assert np.array_equal(everypoint.load_model(path).track(points).xy, expected)
        assert "the fit is unfinished: this is its state after step 5 of 8" in caplog.text


# ------------------------------------------------------------------------------------------------------- the plan


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    add_scene(Path("videos"), "clip", frames=4, truth=False)


class Planned:
    """The fit of the only video, under some options."""

    def __init__(self, options, name="mine", preset="omnimotion"):
        self.plan = make_plan({"variants": {name: {"preset": preset} | options}}, "c.yaml")
        steps = self.plan.video(*self.plan.videos.entries).steps.values()
        self.step = next(step for step in steps if step.stage.fits).jobs()[0]
        self.folder, self.key = Path(self.plan.places.folder(self.step)), self.plan.places.key(self.step)
        self.checkpoints = Checkpoints(resuming.work_folder(self.folder, self.key), self.key.digest)

    def begin(self):
        """Start the job, and return the step from which it goes on."""
        with self.plan.store.locked(self.step.stage.folder, self.key.digest):
            resuming.take_over(self.folder, self.key, self.plan.store)
        return (self.checkpoints.load() or {"step": 0})["step"]

    def stop(self, step):
        self.begin()
        self.checkpoints.save(step, {})
        return self

    def forecast(self):
        return " ".join(stopped.sentences(self.plan.places, [self.step]))


def test_a_renamed_video_with_more_steps_keeps_its_checkpoint_and_snapshots(project):
    former = Planned(options_of("omnimotion")).stop(5)
    (former.folder / "snapshots").mkdir()
    (former.folder / "snapshots/0000004.png").write_bytes(b"picture")
    with pytest.raises(InputError, match="unfinished, at step 5 of 8.*load .* for its last checkpoint"):
        everypoint.load_model("results/clip/optimize/mine/model.pt")
    Path("videos/clip").rename("videos/mouse")
    longer = Planned(options_of("omnimotion", 20))
    assert longer.forecast() == "This run continues the stopped fit of mouse (mine, at step 5)."
    assert longer.begin() == longer.begin() == 5
    assert (longer.folder / "snapshots/0000004.png").read_bytes() == b"picture"


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ({"model": {"losses": {"ramp_steps": None}}}, "ramp_steps is not set"),
        ({"optimize": {"decay": "cosine"}}, "optimize.decay is cosine"),
        ({"model": {"sampler": {"mining": None}}}, "mining is not error-maps"),
        ({"model": {"nvp": {"freeze_code": 0.4}}}, "freeze_code"),
        ({"long_tracks": {}}, "the schedules of its method"),
    ],
)
def test_a_fit_whose_schedules_stretch_starts_again_and_the_plan_says_why(project, changes, cause):
    former = Planned(options_of("omnimotion", **changes)).stop(5)
    longer = Planned(options_of("omnimotion", 20, **changes))
    assert "starts the stopped fit of clip (mine, at step 5) again from step 0" in (text := longer.forecast())
    assert "optimize.steps: 8 -> 20" in text
    assert cause in text
    assert (longer.begin(), former.begin()) == (0, 5)


@pytest.mark.parametrize("plugin", [{"optimize.extra_losses": {"rigid": 1.0}}, {"optimize.match_weights": "mine"}])
def test_plugins_may_depend_on_the_length(project, plugin):
    key = Planned(options_of("omnimotion")).key
    assert plugin.keys() <= key.options.keys()
    assert "plug-ins" in resuming.why_total_steps_matter(key._replace(options={**key.options, **plugin}))


def test_no_other_fit_takes_a_checkpoint(project):
    former = Planned(options_of("omnimotion")).stop(5)
    other_rate = Planned(options_of("omnimotion", 20, optimize={"learning_rate": 0.1}))
    assert "again from step 0, because options have changed" in other_rate.forecast()
    assert other_rate.begin() == Planned(options_of("omnimotion", 5)).begin() == 0
    assert Planned(options_of("omnimotion", 20), name="longer").begin() == 0
    with former.plan.store.locked("optimize", former.key.digest):  # it is running
        assert Planned(options_of("omnimotion", 20)).begin() == 0
    assert former.begin() == 5


def test_a_checkpoint_with_a_damaged_key_file_is_not_replaced_by_an_earlier_one(project):
    Planned(options_of("omnimotion")).stop(2)
    longer = Planned(options_of("omnimotion", 20))
    (shorter,) = Path("results").rglob("checkpoints")
    shutil.copytree(shorter, kept := Path("kept"))
    longer.stop(7)
    shutil.copytree(kept, shorter, dirs_exist_ok=True)
    (longer.folder / "checkpoints/.key.json").write_text("damaged")
    assert longer.begin() == 7


def test_temporal_windows_survive_a_renaming_but_no_other_length(project):
    shutil.rmtree("videos")
    add_scene(Path("videos"), "clip", frames=14, truth=False)

    def planned(steps):
        return Planned({"windows": {"frames": 8}, "optimize": {"steps": steps}}, preset="motion-model")

    planned(8).stop(5)
    assert "(mine, part 1 of 2) again from step 0" in (text := planned(20).forecast())
    assert "temporal window" in text
    Path("videos/clip").rename("videos/mouse")
    assert (planned(20).begin(), planned(8).begin()) == (0, 5)
