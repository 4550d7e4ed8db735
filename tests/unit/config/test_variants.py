"""Variants and seeds become runs, and their mistakes one sentence."""

import pytest
import yaml

from everypoint.base.artifacts.runs.run_options import load_run_options, save_run_options
from everypoint.config.load import parse_config
from everypoint.config.presets import load_preset
from everypoint.config.variants import idle_options, preset_of, runs_of
from everypoint.errors import ConfigError
from everypoint.pipeline.plan.settings import with_nulls


def parsed(text):
    return parse_config(yaml.safe_load(f"{{{text}}}"))


def test_later_changes_win():
    config = parsed("""
        overrides: {all: {optimize: {steps: 1, log_every: 1}}, cadex: {depth: null}, b: {model: {blocks: 4}}},
        variants: {b: {preset: a, model: {blocks: 3}}, a: {preset: cadex, optimize: {steps: 2}}}""")
    same = {"optimize": {"steps": 2, "log_every": 1}, "depth": None, "model": {"blocks": 4}}
    assert config.methods == ("b", "a")
    assert preset_of(config, "b").depends() == load_preset("cadex", {"cadex": same}).depends()
    assert preset_of(config, "b").description == "a with model.blocks: 4."


def test_only_models_run_per_seed_and_each_continues_its_own():
    runs = runs_of(parsed("methods: [quick, more], seed: 7, seeds: [7, 0], variants: {more: {start_from: cadex}}"))
    assert [(name, run.seed, run.start) for name, run in runs.items()] == [
        ("quick", None, None),
        ("cadex", None, None),
        ("cadex-seed0", 0, None),
        ("more", None, "cadex"),
        ("more-seed0", 0, "cadex-seed0"),
    ]


def test_results_record_their_variants(tmp_path):
    config = parsed("methods: [quick], table: {baseline: quick}, variants: {a: {preset: cadex, depth: null}}")
    save_run_options(tmp_path, config)
    assert load_run_options(tmp_path) == config


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("variants: {a: {preset: cadx}}", "variants.a has the unknown preset 'cadx', did you mean 'cadex'"),
        ("variants: {a: {refine: true}}", "variants.a names no preset"),
        ("variants: {a: quick}", "variants.a is 'quick', but it should be keys and values"),
        ("variants: {8: {preset: quick}}", "the key 8 under variants should be text"),
        ("variants: {a: {preset: cadex, refin: true}}", "variants.a: unknown key 'refin', did you mean 'refine'"),
        ("variants: {mine: {preset: quick}}, methods: [mien]", "did you mean 'mine'"),
        ("variants: {a: {preset: b}, b: {preset: a}}", "circle: a -> b -> a"),
        ("variants: {a: {preset: cadex, start_from: a}}", "circle: a -> a"),
        ("variants: {Quick: {preset: quick}}", "clashes with the preset quick"),
        ("variants: {all: {preset: quick}}", "clashes with overrides.all"),
        ("variants: {a: {preset: quick}, A: {preset: live}}", "clashes with the variant a"),
        *(
            (f"variants: {{'{name}': {{preset: quick}}}}", "a variant cannot be called")
            for name in ("", "..", "a/b", "a b", "{a}", "=1", "nul", "a.", "a-seed1", "a" * 49)
        ),
        ("variants: {a: {start_from: quick}}", "both must be motion models"),
        ("variants: {a: {start_from: cadex, model: {blocks: 2}}}", "they differ in model.blocks"),
        ("variants: {a: {start_from: cadex-fast, preset: cadex}}", "only one of them learns from long tracks"),
        ("table: {baseline: live}", "table.baseline is 'live'"),
        ("table: {display_names: {quik: Ours}}", "display_names has the unknown method 'quik'"),
        ("seeds: [1, 1]", "1 is listed twice"),
        ("seeds: [0, 1], per_video: {clip: {seed: 1}}", "one fit would count twice"),
    ],
)
def test_a_mistake_is_one_sentence(text, sentence):
    with pytest.raises(ConfigError) as error:
        parsed(text)
    assert sentence in str(error.value)
    assert "\n" not in str(error.value)


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("methods: [quick], variants: {a: {preset: live}}", "methods does not list them: a."),
        ("seeds: [1, 2]", "seeds has no effect"),
        ("variants: {a: {preset: cadex}, b: {preset: a, refine: false}}", "b has the same options as a"),
        ("methods: [cadex], overrides: {all: {model: {losses: {colour: 0}}}}", "all.model.losses.colour has no effect"),
    ],
)
def test_idle_keys_are_named(text, sentence):
    config = parsed(text)
    [found] = idle_options(config, runs_of(config))
    assert sentence in found


def test_an_ignored_option_of_a_variant_is_named_once(caplog):
    parsed("variants: {flat: {preset: cadex-fast, model: {blocks: 3, losses: {depth: 0}}}}")
    [warning] = caplog.messages
    assert warning.startswith("model.losses.depth has no effect on flat")


def test_only_the_command_line_s_null_is_none():
    keys = {"frames": {"max_side": "null"}, "results": "null"}
    for typed in ("frames.max_side", "everypoint.frames.max_side"):
        assert with_nulls(keys, [typed]) == {"frames": {"max_side": None}, "results": "null"}
