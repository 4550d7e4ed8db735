"""Random points and repeated grids, on a square that slides over a still background."""

import cv2
import numpy as np
import pandas
import pytest

import everypoint
from everypoint.config.sections import QueryOptions
from everypoint.errors import EverypointError
from everypoint.pipeline.clip.random_points import random_queries
from tests.unit.dataset.made import npz_bytes, write_shard

SIDE, TOP, SPEED = 32, 32, 2


def scene(count):
    random = np.random.default_rng(0)
    ground, square = (cv2.resize(random.integers(0, 256, (24, 32, 3), np.uint8), (128, 96)) for _ in range(2))
    frames = np.stack([ground] * count)
    for t, frame in enumerate(frames):
        frame[TOP : TOP + SIDE, SPEED * t : SPEED * t + SIDE] = square[:SIDE, :SIDE]
    return frames


def on_square(queries, margin=0):
    t, x, y = queries.T
    return np.maximum(abs(x - SPEED * t - SIDE / 2), abs(y - TOP - SIDE / 2)) < SIDE / 2 + margin


@pytest.mark.slow
def test_the_chosen_share_of_random_points_moves(tmp_path):
    clip = everypoint.open_clip(scene(16), "chain")
    found = {str(share): clip.track(random=400, moving=share) for share in (0, 0.5, 1)}
    write_shard(tmp_path, 0, found)
    expected = [share + (1 - share) / 12 for share in (0, 0.5, 1)]  # the square covers a twelfth
    # Points within a few pixels of its edge may count as either.
    assert [on_square(tracks.queries).mean() for tracks in found.values()] == pytest.approx(expected, abs=0.1)
    assert everypoint.open_dataset(tmp_path).table["moving"].to_pylist() == pytest.approx(expected, abs=0.1)
    assert set(found["0"].queries[:, 0]) == set(range(16))
    assert np.array_equal(clip.track(random=400).queries, found["0"].queries)
    reseeded = everypoint.Clip.of(clip.footage.with_options(seed=1), "chain")
    assert not np.array_equal(reseeded.track(random=400).queries, found["0"].queries)
    assert clip.track(random=50, mask=np.tile(np.arange(128) >= 64, (96, 1))).queries[:, 1].min() >= 64


@pytest.mark.parametrize(
    "preset", ["chain", *(pytest.param(name, marks=pytest.mark.slow) for name in ("draft", "quick"))]
)
def test_every_grid_follows_the_scene(preset):
    count = 12 if preset == "quick" else 37  # more than one block
    tracks = everypoint.track(scene(count), preset=preset, grid=8, every=1, horizon=5)
    assert tracks.xy.shape == (5, count * 48, 2)
    assert np.array_equal(tracks.xy[0], tracks.queries[:, 1:])
    steps = np.minimum(np.arange(5)[:, None], count - 1 - tracks.queries[:, 0])
    for speed, points in (SPEED, on_square(tracks.queries, -6)), (0, ~on_square(tracks.queries, 16)):
        error = np.linalg.norm(tracks.xy - tracks.xy[0] - steps[..., None] * [speed, 0], axis=-1)
        assert np.mean(error[1:, points] < 1) > 0.95  # a shift by one frame would be 2 px
    assert not tracks.starting_at(count - 2).visible[2:].any()


def test_only_the_frames_of_a_horizon_are_stored(tmp_path):
    tracks = everypoint.track(scene(7), preset="chain", grid=4, every=3, horizon=5)
    write_shard(tmp_path, 0, {"a": tracks})
    dataset, rows = everypoint.open_dataset(tmp_path), pandas.read_parquet(tmp_path / "tracks/draft")
    assert npz_bytes(dataset["a"]) == npz_bytes(tracks)
    assert dataset.table["frames"].to_pylist() == [7]
    assert len(rows) == dataset.collate([dataset["a"]])["valid"].sum() == 12 * (5 + 4 + 1)
    own, whole = rows[rows["id"] == "grid-4-frame-3"], tracks.unrolled().starting_at(3)
    assert (own["t"].tolist(), own["x"].tolist()) == ([3, 4, 5, 6], whole.xy[3:, 4, 0].tolist())
    assert not whole.visible[:3].any()


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        ({"moving": 0.5}, "set random"),
        ({"horizon": 4, "refill": True}, "refill"),
        ({"grid": 9999, "every": 1}, "limit"),
    ],
)
def test_wrong_choices(options, sentence):
    with pytest.raises(EverypointError, match=sentence):
        everypoint.track(scene(2), preset="chain", **options)


def test_random_points_lie_on_a_thin_mask():
    frames = scene(2).repeat(4, axis=2)
    mask = np.tile(np.arange(512) == 201, (96, 1))
    queries = everypoint.track(frames, preset="chain", random=20, mask=mask).queries
    assert set(queries[:, 1].astype(int)) == {201}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("light", ["steady", "flicker", "fade", "offset"])
@pytest.mark.parametrize("motion", ["slow", "vibration", "fast"])
def test_random_points_find_any_motion_in_any_light(motion, light):
    random, t = np.random.default_rng(0), np.arange(48)
    x = 40 + {"slow": 0.06 * t, "vibration": 1.5 * np.sin(np.pi * t / 2), "fast": 1.5 * t}[motion]
    gain = {"flicker": 1 + 0.2 * np.sin(t), "fade": 1.2 - t / 70}.get(light, np.ones(len(t)))
    ground, thing = (cv2.resize(random.uniform(40, 200, (16, 20, 3)), (128, 96)) for _ in range(2))
    rows, columns = np.indices((96, 128))
    frames = []
    for centre, factor, offset in zip(x, gain, (light == "offset") * 15 * np.sin(t), strict=True):
        moved = cv2.warpAffine(thing, np.float32([[1, 0, centre - 40], [0, 1, 0]]), (128, 96))
        image = np.where(np.hypot(columns - centre, rows - 48)[..., None] < 12, moved, ground)
        frames.append(random.normal(factor * image + offset, 2).clip(0, 255).astype(np.uint8))
    clip = everypoint.open_clip(np.array(frames), "draft", on_cut="ignore")
    queries = random_queries(clip.frames, clip.meta, QueryOptions(random=200, moving=1), lambda _: None, 0)
    assert (np.hypot(queries[:, 1] - x[queries[:, 0].astype(int)], queries[:, 2] - 48) < 16).mean() > 0.8


@pytest.mark.parametrize("option", [{"grid": 8}, {"query_frame": 1}])
def test_options_that_random_points_ignore_are_refused(option):
    with pytest.raises(EverypointError, match="random replaces it"):
        everypoint.track(np.zeros((3, 32, 32, 3), np.uint8), preset="draft", random=5, **option)


@pytest.mark.parametrize("more", [{}, {"mask": np.eye(96, 128)}, {"refill": True}, {"horizon": 2}, {"every": 2}])
def test_a_huge_grid_is_refused_before_it_is_allocated(more, monkeypatch):
    monkeypatch.delattr("everypoint.pipeline.clip.queries.grid_points")
    with pytest.raises(EverypointError, match="too many points: .* the limit is 100,000,000"):
        everypoint.track(scene(3), grid=100_000, preset="draft", **more)
