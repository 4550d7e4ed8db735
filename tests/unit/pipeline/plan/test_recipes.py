"""A run knows before its first job how it differs from the recipes of the published rows."""

import pickle

import numpy as np
import pytest

from everypoint.config.load import deep_merge, read_yaml
from everypoint.errors import ConfigError
from everypoint.pipeline.plan.files import ready_experiments
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.recipes import published_notes, recipe_of


@pytest.fixture(scope="module")
def davis(tmp_path_factory):
    """A data set with the name and the number of videos of TAP-Vid-DAVIS."""
    clip = {"video": np.zeros((3, 8, 8, 3), np.uint8), "points": np.full((1, 3, 2), 0.5)}
    clip["occluded"] = np.zeros((1, 3), bool)
    path = tmp_path_factory.mktemp("data") / "tapvid_davis.pkl"
    path.write_bytes(pickle.dumps({f"clip{k}": clip for k in range(30)}))
    return str(path)


def notes_of(name, dataset, **changes):
    plan = make_plan(deep_merge(read_yaml(ready_experiments()[name]), changes | {"dataset": dataset}), "the test")
    return list(published_notes(plan.config, plan.videos, plan.runs)), plan.experiment["recipes"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("name", "rows"), [("omnimotion", 2), ("cadex", 1), ("omnimotion-ablation", 6)])
def test_a_ready_experiment_is_the_recipe_of_its_rows(name, rows, davis):
    notes, recipes = notes_of(name, davis)
    assert (notes, list(recipes.values())) == ([], [""] * rows)


@pytest.mark.parametrize("paper", ["omnimotion", "cadex"])
def test_an_ablation_starts_from_the_recipe_of_its_paper(paper):
    assert recipe_of(f"{paper}-ablation/full") == recipe_of(f"{paper}/full")


DIFFERS = "full differs from the published recipe of CaDeX++: "
HIDDEN = "The figures of Song et al., ECCV 2024 will not be shown: "
SHORT = {"optimize": {"steps": 5}}
INHERITED = "overrides.all.optimize.steps has no effect on more; change it in variants.full."


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("changes", "note"),
    [
        ({"variants": {"full": SHORT}}, DIFFERS + "optimize.steps is 5 instead of 22000."),
        ({"overrides": {"full": SHORT}}, DIFFERS + "optimize.steps is 5 instead of 22000."),
        ({"overrides": {"all": {"flow": {"iterations": 2}}}}, DIFFERS + "flow.iterations is 2 instead of 20."),
        ({"frames": {"resize": [256, 256]}}, DIFFERS + "frames are 256x256 instead of 854x480."),
        ({"overrides": {"all": SHORT}}, "overrides.all.optimize.steps has no effect on full;"),
        ({"overrides": {"all": SHORT}, "variants": {"more": {"preset": "full"}}, "methods": ["more"]}, INHERITED),
        ({"methods": ["cadex-fast"]}, "cadex-fast differs from the published recipe of CaDeX++ in "),
        ({"frames": {"max_frames": 2}}, HIDDEN + "they cover all 30 videos of tapvid-davis in full length."),
        ({"evaluate": {"query_modes": ["first"]}}, HIDDEN + "their query mode is strided."),
    ],
)
def test_a_change_is_named(changes, note, davis):
    (found,), _ = notes_of("cadex", davis, **changes)
    assert found.startswith(note)


@pytest.mark.slow
def test_options_that_change_no_result_are_no_difference(davis):
    watched = {"optimize": {"score_every": 100, "tensorboard": False}}
    assert notes_of("omnimotion", davis, overrides={"full": watched}, seeds=[0, 1])[0] == []


def test_an_unknown_recipe_names_the_nearest():
    with pytest.raises(ConfigError, match="did you mean 'cadex/full'"):
        recipe_of("cadex/ful")
