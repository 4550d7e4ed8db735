"""Which stages run again when one key changes. The plan's keys and parameters decide it, as Snakemake compares them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from everypoint.config.flow import POWERS
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.plan import Plan


@pytest.fixture(autouse=True)
def _videos(tmp_path, monkeypatch):
    (tmp_path / "videos").mkdir()
    (tmp_path / "videos" / "a.mp4").touch()
    monkeypatch.chdir(tmp_path)


def jobs_of(plan: Plan) -> dict[tuple[str, ...], Any]:
    """Parameters and inputs of every job, by its address."""
    wanted, found = plan.products(["a"]), {}
    while wanted:
        result = wanted.pop()
        if result.job not in found:
            options = plan.step(result.stage, result).options()
            found[result.job] = (options, {"all": plan.inputs(result)})
            wanted += plan.inputs(result)
    return found


def reruns(preset: str, changes: Mapping[str, Any], start: Mapping[str, Any] | None = None) -> set[str]:
    """The stages that run when a preset's keys change after a finished run."""
    overrides = [{preset: {**(start or {}), **change}} for change in ({}, changes)]
    plans = [make_plan({"methods": [preset], "overrides": one}, "c") for one in overrides]
    before, after = (jobs_of(plan) for plan in plans)
    changed = {address for address, job in after.items() if before.get(address) != job}
    while True:  # and everything that reads what they write
        made = {f"/{address[1]}/{address[0]}/{address[2]}".rstrip("/") for address in changed}
        more = {
            address
            for address, (_, inputs) in after.items()
            if address not in changed and any(part + "/" in str(inputs) for part in made)
        }
        if not more:
            return {address[0] for address in changed}
        changed |= more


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
        ("cadex-fast", {"refine": True}, {"tracks", "overlay"}),
    ],
    ids=lambda part: "+".join(sorted(part)) if isinstance(part, set) else str(part),
)  # fmt: skip
def test_a_key_runs_the_stages_that_depend_on_it(preset, changes, stages):
    assert reruns(preset, changes) == stages


def test_presets_with_equal_options_share_what_they_read():
    plan = make_plan({"methods": ["omnimotion", "omnimotion-lite", "cadex", "cadex-nomatch"]}, "c")
    assert (len(plan.methods["flow"]), len(plan.methods["features"]), len(plan.jobs["matches"])) == (2, 2, 3)


def test_shared_flows_are_computed_in_the_largest_batches():
    overrides = {"all": {"flow": {"kind": "raft"}}, "chain": {"flow": {"batch": 8, "gaps": list(POWERS)}}}
    for methods in (["chain", "quick"], ["quick", "chain"]):
        plan = make_plan({"methods": methods, "overrides": overrides}, "c")
        (key,) = {
            path.split("/")[3]
            for name in methods
            for path in plan.inputs_of("tracks", plan.videos.path("a", "tracks", name))["flow"]
        }
        assert plan.runtime()["options"]["flow"][key]["batch"] == 8
