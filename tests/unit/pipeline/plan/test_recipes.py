"""The recipes of the presets with a model are promises: with another one, users' finished models are trained again."""

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.config.flow import count_pairs
from everypoint.config.presets import load_preset, preset_names
from everypoint.config.trackers import ModelPreset
from everypoint.pipeline.plan.preset_jobs import jobs_of

# To add an option, mark it `Added`.
RELEASED = {
    "cadex": "41c01c5ddfd3",
    "cadex-fast": "ed2597ff449f",
    "cadex-nomatch": "15176cedeea1",
    "motion-model": "a7864ce1d81b",
    "omnimotion": "9903bcd03699",
    "omnimotion-depth": "394be1f6ad0c",
    "omnimotion-fast": "67df7c39f747",
    "omnimotion-lite": "4ab837fbbff9",
    "omnimotion-raft": "98ae947e625b",
}


def recipe(preset):
    job = next(job for job in jobs_of("any", preset) if job.stage == "optimize")
    depth = job.inputs.get("depth")
    return fingerprint_of([job.training_data.key, depth and depth.key, job.options])[:12]


def test_no_recipe_has_changed():
    presets = {name: load_preset(name) for name in preset_names()}
    assert {name: recipe(of) for name, of in presets.items() if isinstance(of, ModelPreset)} == RELEASED


def test_the_pairs_of_omnimotion_raft_grow_linearly():
    gaps = load_preset("omnimotion-raft").flow.gaps
    assert count_pairs(1000, gaps) <= 12 * count_pairs(100, gaps)
