"""Trackers of other packages, with a function that measures the motion of a blob in the frames that it is given."""

import sys
from types import ModuleType

import cv2
import numpy as np
import pytest
import torch

from everypoint.config.cost import Size
from everypoint.config.load import parse_config
from everypoint.config.presets import load_preset
from everypoint.config.variants import preset_of
from everypoint.errors import ConfigError, EverypointError
from everypoint.pipeline.jobs import costs
from everypoint.plugins import Tracker, TrackerError
from everypoint.trackers.base import TrackInputs, track
from everypoint.trackers.trained import plugin
from tests.plugins import install
from tests.stages import steps_of

PATH = np.array([[20 + t * t, 14 + 2 * t] for t in range(6)], np.float32)
PIXELS = np.dstack(np.meshgrid(np.arange(64), np.arange(40)))
FRAMES = np.uint8([255 * np.exp(-((PIXELS - at) ** 2).sum(-1) / 18) for at in PATH])[..., None].repeat(3, -1)
QUERIES = np.float32([[0, 20, 10], [3, 40, 12], [5, 50, 22], [3, 30, 8], [3, 35, 20]])
TRUTH = QUERIES[:, 1:] + PATH[:, None] - PATH[QUERIES[:, 0].astype(int)]


def centres(frames):
    moments = [cv2.moments(frame[..., 0]) for frame in frames]
    return np.array([[of["m10"] / of["m00"], of["m01"] / of["m00"]] for of in moments])


def with_blob(frames, queries, window=21, levels=(1, 2)):
    """Every point moves with the blob."""
    path = centres(frames)
    return queries[:, 1:] + path[:, None] - path[queries[:, 0].astype(int)], np.ones((len(frames), len(queries)))


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """Makes a function the tracker ``mine``, beside some broken ones, and returns its preset."""
    module = ModuleType("mine")
    module.other, module.number = lambda frames, queries: None, 3
    broken = {"lacking": "not_installed:track", "number": "mine:number", "a/b": "mine:other", "quick": "mine:other"}
    install(tmp_path, "mine", {"mine": "mine:track", "other": "mine:other", **broken})
    monkeypatch.setitem(sys.modules, "mine", module)
    monkeypatch.syspath_prepend(tmp_path)

    def preset(function, **changes):
        module.track = function
        return load_preset("mine", {"mine": changes})

    return preset


@pytest.mark.slow_repeats
@pytest.mark.parametrize("size", [None, (80, 32)])
@pytest.mark.parametrize(("direction", "calls"), [({}, 3), ({"causal": True}, 6), ({"first_frame_only": True}, 6)])
def test_resizing_batches_and_the_backward_pass_give_the_true_tracks(installed, direction, calls, size):
    seen = []

    @Tracker(**direction, size=size, points_at_once=2)
    def strict(frames, queries):
        assert frames.shape[1:3] == (size or (40, 64))
        assert not ("first_frame_only" in direction and queries[:, 0].any())
        seen.append(len(queries))
        xy, visibility = with_blob(frames, queries)
        if direction:
            xy[np.arange(len(frames))[:, None] < queries[:, 0]] = 0
        frames[:] = queries[:] = 0  # which must harm no other call
        return xy, visibility

    found = track(installed(strict), QUERIES, TrackInputs(FRAMES))
    assert np.abs(found.tracks - TRUTH).max() < 0.05  # the blob is rounded to 8 bits
    assert found.visible.all()
    assert (len(seen), max(seen)) == (calls, 2)


@pytest.mark.parametrize(("coordinates", "first_centre"), [("index", 0), ("raster", 0.5)])
def test_no_half_pixel_is_lost(installed, coordinates, first_centre):
    @Tracker(size=(20, 32), coordinates=coordinates)
    def blob(frames, queries):
        path = centres(frames) + first_centre
        assert np.abs(queries[0, 1:] - path[2]).max() < 0.05
        return path[:, None], np.ones((6, 1), bool)

    found = track(installed(blob), np.float32([[2, *PATH[2]]]), TrackInputs(FRAMES))
    assert np.abs(found.tracks[:, 0] - PATH).max() < 0.05


def test_a_lost_point_stays_where_it_was_last_seen(installed):
    @Tracker(first_frame_only=True)
    def losing(frames, queries):
        xy, visibility = with_blob(frames, queries)
        xy[2:], visibility[2:] = np.nan, 0
        return xy, visibility

    found = track(installed(losing), QUERIES, TrackInputs(FRAMES))
    assert np.abs(found.tracks[:, 1] - TRUTH[[2, 2, 2, 3, 4, 4], 1]).max() < 0.05
    assert np.flatnonzero(found.visible[:, 1]).tolist() == [2, 3, 4]


@pytest.mark.parametrize("count", [5, 6], ids=["fewer points than frames", "as many"])
@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda xy, seen: xy, "one ndarray; return positions"),
        (lambda xy, seen: (xy.swapaxes(0, 1), seen.T), "swap the first two axes"),
        (lambda xy, seen: (xy[None], seen[None]), "remove the axis of length 1"),
        (lambda xy, seen: (xy, seen[1:]), "visibility of shape .*: 6 frames"),
        (lambda xy, seen: (xy[..., ::-1], seen), r"as \(y, x\)"),
        (lambda xy, seen: (xy / (64, 40), seen), "from 0 to 1"),
        (lambda xy, seen: (xy, 4 * seen), "not logits"),
        (lambda xy, seen: (xy * np.nan, seen), "not numbers"),
    ],
)
def test_a_mistake_is_named(installed, mistake, message, count):
    preset = installed(lambda frames, queries: mistake(*with_blob(frames, queries)))
    with pytest.raises(TrackerError, match=f"the tracker mine returned .*{message}"):
        track(preset, np.resize(QUERIES, (count, 3)), TrackInputs(FRAMES))


@pytest.mark.parametrize(("step", "warned"), [((-3, 0), False), ((0, -3), True)])
def test_the_flow_reveals_axes_that_are_swapped_twice(installed, monkeypatch, caplog, step, warned):
    monkeypatch.setattr(plugin, "_compared_with_flow", set())
    random = np.random.default_rng(0)
    wall = cv2.resize(random.integers(0, 256, (16, 30, 3), np.uint8), (120, 64))
    queries = np.float32(random.uniform((0, 20, 20), (0, 70, 50), (60, 3)))
    preset = installed(lambda _, points: ([points[:, 1:], points[:, 1:] + step], np.ones((2, 60))))
    track(preset, queries, TrackInputs(np.stack([wall[:, :96], wall[:, 3:99]])))
    assert ("the order of x and y" in caplog.text) == warned


def test_options_weights_and_the_device_reach_the_function(installed, tmp_path):
    def network(frames, queries, weights, device, levels=(1, 2)):
        assert (weights.read_text(), device, levels) == ("trained", "cpu", (3, 4))
        return with_blob(frames, queries)

    (file := tmp_path / "weights.pt").write_text("trained")
    preset = installed(network, weights=str(file), options={"levels": [3, 4]})
    assert preset.needs_device
    assert list(preset.weights_used()) == [("", str(file))]
    assert track(preset, QUERIES, TrackInputs(FRAMES)).visible.all()
    with pytest.raises(ConfigError, match="needs weights"):
        track(installed(network), QUERIES, TrackInputs(FRAMES))
    for keys in ({"methods": ["mine"]}, {"variants": {"taught": {"preset": "cadex-fast", "source": "mine"}}}):
        with pytest.raises(ConfigError, match="needs weights"):
            parse_config(keys)
    assert not installed(with_blob).needs_device


@pytest.mark.slow_repeats
@pytest.mark.parametrize("traits", [{}, {"gradients": True}])
@pytest.mark.parametrize("outside", [True, False])
def test_gradients_are_off_unless_the_function_asks_for_them(installed, traits, outside):
    @Tracker(**traits)
    def network(frames, queries):
        assert torch.is_grad_enabled() == bool(traits)
        return with_blob(frames, queries)

    with torch.set_grad_enabled(outside):
        track(installed(network), QUERIES, TrackInputs(FRAMES))
        assert torch.is_grad_enabled() == outside


def test_variants_inherit_options_but_not_those_of_another_tracker(installed):
    installed(with_blob)
    overrides = {"mine": {"options": {"window": 5}}, "cadex-fast": {"source": "mine"}}
    variants = {"a": {"preset": "mine", "options": {"levels": [3]}}, "b": {"preset": "cadex-fast", "source": "other"}}
    config = parse_config({"overrides": overrides | {"all": {"features": None}}, "variants": variants}, "test")
    assert preset_of(config, "a").options == {"window": 5, "levels": (3,)}
    assert preset_of(config, "b").sparse.plugin.options == {}
    assert preset_of(config, "quick").tracker == "walk"


@pytest.mark.slow_repeats
@pytest.mark.parametrize("model", ["cadex-fast", "omnimotion"])
def test_a_version_changes_the_keys_and_a_cost_only_the_requests(installed, model):
    def planned(**traits):
        preset = installed(Tracker(**traits)(lambda frames, queries: None))
        keys = [step.name for step in steps_of(model, load_preset(model, {model: {"source": "mine"}}))]
        return preset.depends(), keys, costs.tracks(Size(10, 40, 64), preset, 5).seconds

    options, keys, seconds = planned()
    assert planned(seconds_per_frame=3) == (options, keys, 3 * seconds)
    assert planned(version=2)[0] != options
    assert planned(version=2)[1] != keys


@pytest.mark.parametrize(
    ("name", "changes", "message"),
    [
        ("mine", {"options": {"windw": 3}}, "did you mean 'window'"),
        ("mine", {"options": {"window": "wide"}}, "has the type int"),
        ("mine", {"window": 3}, "belongs under options"),
        ("mine", {"weights": "file.pt"}, "takes no weights"),
        ("mina", {}, "did you mean 'mine'"),
        ("cadex-fast", {"source": "mina"}, "did you mean 'mine'"),
        ("cadex-fast", {"sparse": {"plugin": {}}}, "needs the key name"),
        ("lacking", {}, "No module named 'not_installed'"),
        ("number", {}, "must be a function"),
        ("a/b", {}, "cannot be called"),
    ],
)
def test_a_wrong_configuration_or_package_is_explained(installed, name, changes, message):
    installed(with_blob)
    with pytest.raises(EverypointError, match=message):
        load_preset(name, {name: changes})


@pytest.mark.parametrize(
    ("describe", "message"),
    [
        (lambda: Tracker(points_at_once=-1), "None for no limit"),
        (lambda: Tracker(size=256), r"\(height, width\)"),
        (lambda: Tracker(size=(256, 0)), r"\(height, width\)"),
        (lambda: Tracker(print), "with its parentheses"),
    ],
)
def test_a_mistake_in_the_decorator_is_named(describe, message):
    with pytest.raises(TrackerError, match=message):
        describe()
