"""Every mistake in a configuration becomes one sentence that names the key and the cure."""

import math
import re

import pytest

from everypoint.config.base import Options, methods_of
from everypoint.config.flow import FlowMethod
from everypoint.config.load import checked, deep_merge, load_config, parse_config, part, read_yaml
from everypoint.config.user import Config
from everypoint.errors import ConfigError, nearest


def test_nothing_given_is_the_default():
    assert parse_config({}) == Config()


def test_values_arrive(tmp_path):
    file = tmp_path / "c.yaml"
    file.write_text("methods: [chain]\nframes: {stride: 2, resize: [256, 256]}\nper_video: {a: {frames: {start: 3}}}\n")
    config = load_config(file)
    assert config.methods == ("chain",)
    assert (config.frames.stride, config.frames.resize) == (2, (256, 256))
    assert part(config, "frames", config.per_video["a"].frames, "").start == 3
    assert part(config, "frames", config.per_video["a"].frames, "").stride == 2


@pytest.mark.parametrize(
    ("value", "sentence"),
    [
        ({"metods": ["chain"]}, "f.yaml: unknown key 'metods', did you mean 'methods'."),
        ({"methods": ["chan"]}, "f.yaml: unknown preset 'chan', did you mean 'chain'."),
        ({"methods": ["chain", "chain"]}, "f.yaml: methods is ['chain', 'chain'], but chain is listed twice."),
        ({"frames": {"strid": 2}}, "f.yaml: unknown key 'strid' under frames, did you mean 'stride'."),
        ({"frames": {"stride": 0}}, "f.yaml: frames.stride is 0, but input should be greater than 0."),
        ({"device": "gpu"}, "f.yaml: device is 'gpu', but input should be 'auto', 'cpu' or 'cuda'."),
        ({"overrides": {"drafft": {}}}, "f.yaml: overrides has the unknown preset 'drafft', did you mean 'draft'."),
        (
            {"overrides": {"all": {"flow": {"iteration": 6}}}},
            "f.yaml: overrides.all has the key 'flow.iteration' of no preset, did you mean 'flow.iterations'.",
        ),
        (
            {"overrides": {"quick": {"flow": {"iterations": 6}}}},
            "f.yaml: overrides.quick: unknown key 'iterations' under flow of kind dis, known are kind, gaps, quality, "
            "composed.",
        ),
        (
            {"overrides": {"quick": {"flow": {"backend": "raft"}}}},
            "f.yaml: overrides.quick: unknown key 'backend' under flow of kind dis, it is now called 'kind'.",
        ),
        (
            {"overrides": {"quick": {"flow": {"kind": "rift"}}}},
            "f.yaml: overrides.quick: flow: its kind 'rift' is unknown, known are "
            f"{', '.join(methods_of(FlowMethod))}.",
        ),
        (
            {"overrides": {"quick": {"flow": {"gaps": "some"}}}},
            "f.yaml: overrides.quick: flow.gaps is 'some', but gaps is `all`, the largest gap, or a list of gaps "
            "such as [1, 2, 4].",
        ),
        (
            {"overrides": {"cadex": {"model": {"losses": {"flw": 1}}}}},
            "f.yaml: overrides.cadex: unknown key 'flw' under model.losses, did you mean 'flow'.",
        ),
        (
            {"per_video": {"clip": {"frames": {"strt": 1}}}},
            "f.yaml: per_video.clip.frames: unknown key 'strt', did you mean 'start'.",
        ),
        (
            {"per_video": {"clip": {"fram": {}}}},
            "f.yaml: unknown key 'fram' under per_video.clip, did you mean 'frames'.",
        ),
        ({"frames": 5}, "f.yaml: frames is 5, but it should be keys and values."),
        ({"per_video": {"clip": None}}, "f.yaml: per_video.clip is empty, but it should be keys and values."),
        ({"overrides": {"all": [1]}}, "f.yaml: overrides.all is [1], but it should be keys and values."),
        ({"methods": "chain"}, "f.yaml: methods is 'chain', but it should be a list."),
        ({"methods": []}, "f.yaml: methods is [], but it should have at least 1 item."),
        (
            {"methods": [1, None]},
            "f.yaml: methods.0 is 1, but it should be text; methods.1 is empty, but it should be text.",
        ),
        ({"frames": {"resize": [1, 2, 3]}}, "f.yaml: frames.resize is [1, 2, 3], but it should have at most 2 items."),
        ({2: 1}, "f.yaml: the key 2 should be text."),
        ({"overrides": {"all": {None: 5}}}, "f.yaml: the key None under overrides.all should be text."),
        (
            {"overrides": {"cadex": {"refine": True}}},
            "f.yaml: overrides.cadex: only a model of long tracks can be refined: set refine to false.",
        ),
        (
            {"overrides": {"quick": {"flow": {"gaps": [2, 4]}}}},
            "f.yaml: overrides.quick: it adds up the flows of neighbouring frames, and flow.gaps lacks 1.",
        ),
        (
            {"seed": 2**63},
            "f.yaml: seed is 9223372036854775808, but input should be less than or equal to 9223372036854775807.",
        ),
        ({"evaluate": {"query_modes": []}}, "f.yaml: evaluate.query_modes is [], but it should have at least 1 item."),
        (
            {"evaluate": {"query_modes": ["first", "first"]}},
            "f.yaml: evaluate.query_modes is ['first', 'first'], but first is listed twice.",
        ),
        (
            {"frames": {"cut_threshold": 7}},
            "f.yaml: frames.cut_threshold is 7, but input should be less than or equal to 1.",
        ),
    ],
)
def test_mistakes_are_one_sentence(value, sentence):
    with pytest.raises(ConfigError) as error:
        parse_config(value, "f.yaml")
    assert str(error.value) == sentence


def test_an_override_of_a_preset_that_is_not_run_is_checked_too():
    with pytest.raises(ConfigError, match="unknown key 'stepz'"):
        parse_config({"methods": ["chain"], "overrides": {"cadex": {"optimize": {"stepz": 3}}}})


def test_many_mistakes_stay_one_sentence():
    with pytest.raises(ConfigError) as error:
        parse_config({"a1": 1, "b1": 1, "c1": 1, "d1": 1, "e1": 1}, "f.yaml")
    assert str(error.value).endswith("; and 2 more.")
    assert "\n" not in str(error.value)


@pytest.mark.parametrize(
    ("text", "part_of_sentence"),
    [
        ("methods: [chain\nseed: 1\n", "line 2, column 5 is not valid YAML"),
        ("seed: 1\nseed: 2\n", "key 'seed' is written twice"),
        ("- a\n- b\n", "does not consist of keys with values: it contains a list; write KEY: VALUE lines."),
        ("seed", "does not consist of keys with values: it contains the one value 'seed'"),
        ("seed: 1\n[a]: 2\n", "line 2, column 1 is not valid YAML: a list or mapping is used as a key"),
        ("{{a: 1}: 2}", "a list or mapping is used as a key"),
        ("methods: " + "[" * 900 + "]" * 900, "cannot be used: it has more than 50 levels"),
        ("methods:\n" + "- " * 200_000, "cannot be used: it has more than 50 levels"),
        ("methods: " + "[" * 200_000, "is not valid YAML: exceeded maximum nesting depth"),
        ("overrides: &a {all: *a}", "more than 1,000,000 values"),
        ("seed: \x00", "is not valid YAML"),
        ("frames:\n\tstart: 3\n", r"line 2, column 1 .* in '\\tstart: 3'"),
        ("```yaml\nseed: 1\n```\n", "line 1, .* in '```yaml'"),
        ("videos: *.mp4\n", r"line 1, .* in 'videos: \*.mp4'"),
        ('seed: 1\nvideos: "clip\nresults: x\n', "quoted scalar that begins in line 2"),
        ("seed: 1\n---\nseed: 2\n", "line 2, .*another document"),
    ],
)
def test_files_that_are_not_configurations(tmp_path, text, part_of_sentence):
    file = tmp_path / "c.yaml"
    file.write_text(text)
    with pytest.raises(ConfigError) as error:
        read_yaml(file)
    assert part_of_sentence in str(error.value) or re.search(part_of_sentence, str(error.value))
    assert "\n" not in str(error.value)


def test_numbers_and_names_mean_what_they_look_like(tmp_path):
    """YAML 1.1 reads 0010 as 8, 1:30 as 90, and a clip called 2026-01-02 as a date."""
    (tmp_path / "c.yaml").write_text(
        "videos: 0010\nframes: {start: 0010}\nper_video:\n  0012: {frames: {start: 010}}\n  12: {}\n  2026-01-02: {}\n"
        "seed: 0x10\noverlay: {enabled: off}\nevaluate: {query_stride: 1_0}\nframes2: [1.5, -.5, 1.0e+3, .inf, 7]\n"
    )
    value = read_yaml(tmp_path / "c.yaml")
    assert value.pop("frames2") == [1.5, -0.5, 1000.0, math.inf, 7]
    config = parse_config(value)
    assert (config.videos, config.frames.start, config.seed, config.evaluate.query_stride) == ("0010", 10, 16, 10)
    assert list(config.per_video) == ["0012", "12", "2026-01-02"]
    assert not config.overlay.enabled
    assert int(config.per_video["0012"].frames["start"]) == 10
    (tmp_path / "c.yaml").write_text("frames: {start: 1:30}\n")
    with pytest.raises(ConfigError, match="frames.start is '1:30', but"):
        load_config(tmp_path / "c.yaml")


@pytest.mark.slow_repeats
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "windows-1252"])
def test_other_encodings(tmp_path, encoding):
    (tmp_path / "c.yaml").write_bytes("# Größe\r\nvideos: Übung\r\n".encode(encoding))
    assert read_yaml(tmp_path / "c.yaml") == {"videos": "Übung"}


@pytest.mark.parametrize("line", ["[*{0}, *{0}]", "{{a: *{0}, b: *{0}}}", "{{<<: [*{0}, *{0}]}}"])
def test_aliases_that_stand_for_too_much_are_refused_unread(tmp_path, line):
    """Each level names the one before twice, which makes 2^24 places: merging them takes a minute."""
    lines = ["k0: &k0 {a: 1}", *(f"k{n}: &k{n} {line.format(f'k{n - 1}')}" for n in range(1, 25))]
    (tmp_path / "c.yaml").write_text("\n".join(lines))
    with pytest.raises(ConfigError, match=r"cannot be used: .* aliases \(\*NAME\) more than 1,000,000"):
        read_yaml(tmp_path / "c.yaml")


@pytest.mark.slow
def test_useful_aliases_and_large_files_are_read(tmp_path):
    videos = [f"  clip{n}: {{frames: *slow, queries: {{grid: 9}}}}" for n in range(5000)]
    (tmp_path / "c.yaml").write_text("\n".join(["seed: 1", "x: &slow {stride: 2}", "per_video:", *videos]))
    assert read_yaml(tmp_path / "c.yaml")["per_video"]["clip4999"]["frames"] == {"stride": 2}
    (tmp_path / "c.yaml").write_text(f"videos: {'v' * 3_000_000}")
    assert len(read_yaml(tmp_path / "c.yaml")["videos"]) == 3_000_000


def test_ends_of_ranges_are_taken():
    config = parse_config({"seed": 2**63 - 1, "frames": {"cut_threshold": 0}})
    assert (config.seed, config.frames.cut_threshold) == (2**63 - 1, 0)
    assert parse_config({"frames": {"cut_threshold": 1}}).frames.cut_threshold == 1


def test_a_missing_file(tmp_path):
    with pytest.raises(ConfigError, match=r"no\.yaml cannot be read: No such file"):
        read_yaml(tmp_path / "no.yaml")


def test_an_empty_file_is_no_keys(tmp_path):
    (tmp_path / "c.yaml").write_text("# nothing\n")
    assert read_yaml(tmp_path / "c.yaml") == {}


def test_deep_merge_replaces_lists_and_keeps_its_arguments():
    base = {"a": {"b": 1, "c": [1, 2]}, "d": 4}
    changes = {"a": {"c": [3]}, "d": {"e": 5}}
    assert deep_merge(base, changes) == {"a": {"b": 1, "c": [3]}, "d": {"e": 5}}
    assert base == {"a": {"b": 1, "c": [1, 2]}, "d": 4}
    assert deep_merge(base, {}) == base


def test_nearest_lists_all_when_nothing_is_close():
    assert nearest("zzz", ["alpha", "beta"]) == "known are alpha, beta"
    assert nearest("alpa", ["alpha", "beta"]) == "did you mean 'alpha'"


def test_required_keys_are_named():
    class Named(Options):
        name: str

    with pytest.raises(ConfigError, match="the file: name is missing"):
        checked(Named, {}, "the file")
