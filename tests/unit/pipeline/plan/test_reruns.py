"""Which stages run again when one key changes. Those whose results get another key."""

import json
from collections.abc import Mapping
from typing import Any

import pytest

from everypoint.base.artifacts.runs.key import Key
from everypoint.config.cost import Size
from everypoint.config.flow import POWERS, Dis, count_pairs
from everypoint.config.presets import load_preset, preset_names
from everypoint.config.variants import runs_of
from everypoint.pipeline.plan.changes import INPUTS, difference
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.declaration import all_stages
from everypoint.pipeline.stages.framework.keys import Keys
from everypoint.pipeline.stages.framework.video import Video


@pytest.fixture(autouse=True)
def _videos(tmp_path, monkeypatch):
    (tmp_path / "videos").mkdir()
    (tmp_path / "videos" / "a.mp4").touch()
    monkeypatch.chdir(tmp_path)


def keys_of(plan: Plan) -> set[tuple[str, str]]:
    """The stage and the key of every result of the video."""
    steps = (step for wanted in plan.video("a").wanted.values() for last in wanted for step in last.with_inputs())
    return {(step.stage.name, plan.places.key(step).digest) for step in steps}


def reruns(preset: str, changes: Mapping[str, Any], start: Mapping[str, Any] | None = None) -> set[str]:
    """The stages that run when a preset's keys change after a finished run."""
    overrides = [{preset: {**(start or {}), **change}} for change in ({}, changes)]
    plans = [make_plan({"methods": [preset], "overrides": one}, "c") for one in overrides]
    return {stage for stage, _ in keys_of(plans[1]) - keys_of(plans[0])}


MODEL = {"matches", "optimize", "pseudo_depth", "tracks", "overlay"}


@pytest.mark.parametrize(
    ("preset", "changes", "stages"),
    [
        ("chain", {"cycle_threshold": 1}, {"tracks", "overlay"}),
        ("chain", {"flow": {"quality": "fast"}}, {"tracks", "overlay"}),
        ("chain", {"flow": {"kind": "raft"}}, {"flow", "tracks", "overlay"}),
        ("quick", {"every_frame": True}, {"tracks", "overlay"}),
        ("quick", {"description": "mine"}, set()),
        ("alltracker", {"memory_gib": 2}, set()),
        ("alltracker", {"iterations": 3}, {"tracks", "overlay"}),
        ("pips2", {"memory_gib": 2}, set()),
        ("pips2", {"window": 64}, {"tracks", "overlay"}),
        ("omnimotion", {"flow": {"iterations": 12}}, {"flow", *MODEL}),
        ("omnimotion", {"flow": {"batch": 8, "volume_gib": 1, "lookup": "sampled"}}, set()),
        ("omnimotion", {"features": {"kind": "resnet"}}, {"features", *MODEL}),
        ("motion-model", {"features": {"weights": "resnet18"}}, set()),  # the default by its name
        ("omnimotion", {"matches": {"cycle_threshold": 2}}, MODEL),
        ("omnimotion", {"optimize": {"steps": 900}}, {"optimize", "pseudo_depth", "tracks", "overlay"}),
        ("omnimotion", {"optimize": {"pictures": 0.5, "capture": "never"}}, set()),
        ("omnimotion", {"depth": {"kind": "constant"}}, {"depth", *MODEL}),  # its mask decides about matches
        ("omnimotion", {"sparse": {"xfeat": {}}}, {"sparse", *MODEL}),
        ("cadex", {"sparse": {"mutual": {"gap": 5}}}, {"sparse", *MODEL}),
        ("cadex", {"sparse": {"mutual": {"features": {"model": "dinov2-vitb14"}}}}, {"features", "sparse", *MODEL}),
        ("omnimotion-depth", {"depth": {"kind": "constant"}}, {"depth", *MODEL} - {"matches"}),
        ("omnimotion", {"optimize": {"subject_share": 0.5}}, MODEL),
        ("cadex-fast", {"optimize": {"subject_share": 0.3}}, MODEL - {"matches"}),
        ("cadex-fast", {"refine": True}, {"tracks", "overlay"}),
    ],
    ids=lambda part: "+".join(sorted(part)) if isinstance(part, set) else str(part),
)  # fmt: skip
def test_a_key_runs_the_stages_that_depend_on_it(preset, changes, stages):
    assert reruns(preset, changes) == stages


@pytest.mark.parametrize(("share", "stages"), [(0, set()), (0.5, {"matches", "optimize"})])
def test_a_mask_beside_the_video_counts_only_for_a_fit_that_favours_the_subject(share, stages, tmp_path):
    config = {"methods": ["omnimotion"], "overrides": {"omnimotion": {"optimize": {"subject_share": share}}}}
    before = keys_of(make_plan(config, "c"))
    (tmp_path / "videos" / "a.mask.png").touch()
    assert {stage for stage, _ in keys_of(make_plan(config, "c")) - before} & {"flow", "matches", "optimize"} == stages


# If one changes, users' models are fitted again. Change it only with a correction of these models.
MODEL_KEYS = {
    "cadex": "23e40af2",
    "cadex-fast": "af9653e6",
    "cadex-nomatch": "1a8c0f7f",
    "motion-model": "ab60ea6f",
    "omnimotion": "bb24bc53",
    "omnimotion-depth": "6ea6c1e3",
    "omnimotion-fast": "f6dc72cc",
    "omnimotion-lite": "2cc1dbd3",
    "omnimotion-raft": "cd856a76",
}


def test_no_model_has_a_new_key_but_for_its_code():
    plan = make_plan({"methods": [name for name in preset_names() if load_preset(name).fits_model]}, "c")
    steps = [plan.step("a", "optimize", name) for name in plan.presets]
    keys = Keys(frames=Key("any"), reads_clips=False)
    without_code = {step.name: Key.of(keys.of(step).parts | {"code": None}, {}) for step in steps}
    assert {name: key.digest[:8] for name, key in without_code.items()} == MODEL_KEYS


def window_of(preset, changes=None):
    """The step that fits the windows of a long video."""
    plan = make_plan({"methods": [preset], "overrides": {preset: changes or {}}}, "c")
    video = Video(plan.config, "a", plan.videos.entries["a"], size=Size(2000, 64, 64))
    return Chain(video, runs_of(plan.config)).model(preset).sources()[0]


@pytest.mark.parametrize(
    ("preset", "changes", "stages"),
    [
        ("omnimotion-raft", {"sparse": {"cotracker": {}}}, "flow features source_tracks filter long_tracks optimize"),
        ("cadex", {}, "flow features depth sparse matches optimize"),
    ],
)
def test_a_window_has_a_new_key_with_the_version_of_each_stage_that_it_runs(preset, changes, stages, monkeypatch):
    step, changing = window_of(preset, changes), set()
    before = Keys(frames=Key("any")).of(step).digest
    for stage in all_stages().values():
        with monkeypatch.context() as patch:
            patch.setattr(f"{stage.module}.VERSION", stage.version + 1)
            changing |= {stage.name} if Keys(frames=Key("any")).of(step).digest != before else set()
    assert changing == {"window", *stages.split()}


def test_a_window_tells_the_options_of_two_steps_of_one_stage_apart():
    """Both steps have the path features.short_side."""
    mutual = {"sparse": {"mutual": {"features": {"kind": "vit", "short_side": 224}}}}
    both = (mutual | {"features": {"short_side": side}} for side in (112, 448))
    first, second = (Keys(frames=Key("any")).of(window_of("omnimotion", changes)) for changes in both)
    assert first.digest != second.digest


def test_the_reason_names_only_the_option_that_was_changed():
    """With a threshold, the options of the features begin to count for the long tracks."""
    changes = ({"flow": None, "sparse": {"tracks": {}, "appearance_threshold": of}} for of in (None, 0.5))
    plans = [make_plan({"methods": ["omnimotion-raft"], "overrides": {"omnimotion-raft": of}}, "c") for of in changes]
    for stage in ("filter", "long_tracks", "tracks"):
        keys = [plan.places.key(plan.step("a", stage)) for plan in plans]
        stored = Key(**json.loads(json.dumps(keys[0]._asdict())))
        wanted = INPUTS if stage == "long_tracks" else "options have changed (sparse.appearance_threshold: null -> 0.5)"
        assert difference(stored, keys[1]) == wanted, stage


def test_an_option_at_its_default_changes_no_key():
    class Later(Dis):
        added: int = 3

    assert Later(quality="fast").settings() == Dis(quality="fast").settings() != Dis().settings()
    assert Later(added=4).settings() != Dis().settings()


def test_the_pairs_of_omnimotion_raft_grow_linearly():
    gaps = load_preset("omnimotion-raft").flow.gaps
    assert count_pairs(1000, gaps) <= 12 * count_pairs(100, gaps)


def test_presets_with_equal_options_share_what_they_read():
    plan = make_plan({"methods": ["omnimotion", "omnimotion-lite", "cadex", "cadex-nomatch"]}, "c")
    stages = [stage for stage, _ in plan.video("a").steps]
    assert list(map(stages.count, ("flow", "features", "matches"))) == [2, 2, 3]


def test_shared_flows_are_computed_in_the_largest_batches():
    overrides = {"all": {"flow": {"kind": "raft"}}, "chain": {"flow": {"batch": 8, "gaps": list(POWERS)}}}
    for methods in (["chain", "quick"], ["quick", "chain"]):
        plan = make_plan({"methods": methods, "overrides": overrides}, "c")
        (flow,) = (step for step in plan.video("a").steps.values() if step.stage.name == "flow")
        assert flow.options.batch == 8


def test_a_channel_enters_the_key_of_the_frames_only_if_it_is_set():
    configs = (
        {},
        {"frames": {"channel": None}},
        {"frames": {"channel": 1}},
        {"per_video": {"a": {"frames": {"channel": 1}}}},
    )
    plans = [make_plan(config, "c") for config in configs]
    unset, null, for_all, for_one = (dict(keys_of(plan))["frames"] for plan in plans)
    assert unset == null != for_all == for_one
    assert [plan.videos.entries["a"].selection.channel for plan in plans] == [None, None, 1, 1]


def test_newly_trained_weights_count_for_the_stages_that_run_our_trackers(tmp_path, monkeypatch):
    config = {"methods": ["omnimotion-raft"]}
    before = keys_of(make_plan(config, "c"))
    (tmp_path / "trained").mkdir()
    monkeypatch.setenv("EVERYPOINT_TRAINED", str(tmp_path / "trained"))
    unchanged = {stage for stage, _ in before & keys_of(make_plan(config, "c"))}
    assert unchanged == {"frames", "queries", "flow", "features", "filter"}
