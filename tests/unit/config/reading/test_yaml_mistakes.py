"""YAML as people write it either means what it looks like, or gets a message with the real cause."""

import pytest

from everypoint.config.load import load_config
from everypoint.config.variants import preset_of
from everypoint.errors import ConfigError


def loaded(tmp_path, text):
    (tmp_path / "c.yaml").write_text(text)
    return load_config(tmp_path / "c.yaml")


@pytest.mark.slow_repeats
@pytest.mark.parametrize("written", ["2e3", "2E3", "2.0e3", "2e+3", "2.0e+3", "2_000"])
def test_a_whole_number_may_have_an_exponent(tmp_path, written):
    config = loaded(tmp_path, f"variants:\n  long: {{preset: cadex-fast, optimize: {{steps: {written}}}}}\n")
    assert preset_of(config, "long").optimize.steps == 2000


def test_exponents_work_in_lists_and_leave_text_alone(tmp_path):
    config = loaded(tmp_path, "frames: {resize: [1e2, 2e2], max_frames: 1e3}\nresults: 1e3\n")
    assert (config.frames.resize, config.frames.max_frames, config.results) == ((100, 200), 1000, "1e3")


def test_on_and_off_are_names_when_they_are_keys(tmp_path):
    config = loaded(
        tmp_path, "variants:\n  on: {preset: cadex-fast, refine: on}\n  off: {preset: cadex-fast, refine: no}\n"
    )
    assert [preset_of(config, name).refine for name in ("on", "off")] == [True, False]


DEPTH = "variants:\n  rgbd:\n    preset: cadex-fast\n    depth:"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("frames: {max_frames: 2.5e0}", "max_frames is 2.5, but input should be a valid integer"),
        ("methods: [off]", "methods.0 should be text, but YAML reads off, no and false as a boolean; put it in 'quot"),
        (DEPTH + "\n      kind: file\n      folder: {video}/depth\n", "line 6.*folder: {video}/depth"),
        (DEPTH + "\n      kind: file\n      folder: {video}\n", "folder should be text, .* {video} as a .*quotation"),
        (DEPTH + " {kind: file, folder: {video}/depth}\n", "line 4"),
        (DEPTH + " {kind: file, folder: depth/{video}}\n", "line 4"),
        ("videos: [2024] trials\n", "line 1.*trials"),
        ("results: out/{video}\n  seed: 1\n", "line 2.*seed"),
        ("variants: {short: {preset: cadex-fast, steps: 100}}", "unknown key 'steps', it belongs under optimize"),
        ("variants: {a: {preset: cadex-fast, optimize: {refine: true}}}", "it belongs beside optimize, not under it"),
        ("variants: {a: {preset: quick, max_frames: 8}}", "it belongs under frames, at the top level of the file"),
        ("variants: {a: {preset: quick, seeds: [1]}}", "it belongs at the top level of the file"),
        ("max_frames: 8", "unknown key 'max_frames', it belongs under frames"),
        ("frames: {grid: 8}", "unknown key 'grid' under frames, it belongs under queries"),
        ("optimize: {steps: 8}", "unknown key 'optimize', it belongs under overrides.PRESET"),
        ("overrides: {all: {steps: 8}}", "did you mean .*'optimize.steps'"),
    ],
)
def test_the_message_names_the_cause(tmp_path, text, message):
    with pytest.raises(ConfigError, match=message):
        loaded(tmp_path, text)
