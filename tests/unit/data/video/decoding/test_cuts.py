"""The cut detector on real shots, and on everything that only looks like a cut."""

import itertools

import cv2
import numpy as np
import pytest

from everypoint.data.video.decoding.cuts.detector import CutDetector
from everypoint.errors import AssetError
from tests.shared import shared


def scene(seed, height=90, width=160):
    """A picture of coloured blobs with fine texture on them."""
    rng = np.random.default_rng(seed)
    small = rng.integers(0, 256, (5, 8, 3)).astype(np.float32)
    blobs = cv2.resize(small, (width, height), interpolation=cv2.INTER_CUBIC)
    texture = cv2.GaussianBlur(rng.normal(0, 60, (height, width, 1)).astype(np.float32), (0, 0), 1.5)[..., None]
    return (blobs + 3 * texture).clip(0, 255).astype(np.uint8)


def pan(seed, count, step, height=60, width=80):
    wide = scene(seed, height, width + step * count)
    return np.stack([wide[:, t * step : t * step + width] for t in range(count)])


def detected(frames):
    detector = CutDetector()
    for frame in frames:
        detector.add(frame)
    return detector


def scores(frames):
    return detected(frames).scores()


def find_cuts(frames, threshold=0.5):
    return detected(frames).cuts(threshold)


@pytest.mark.slow
def test_cuts_between_moving_shots():
    shots = [pan(seed, 8, 3) for seed in range(5)]
    assert find_cuts(np.concatenate(shots)) == [8, 16, 24, 32]


@pytest.mark.slow
def test_every_pair_of_scenes_is_told_apart():
    stills = [np.repeat(scene(seed)[None], 4, axis=0) for seed in range(4)]
    for first in range(4):
        for second in range(4):
            expected = [] if first == second else [4]
            assert find_cuts(np.concatenate([stills[first], stills[second]])) == expected


@pytest.mark.slow_repeats
@pytest.mark.parametrize("step", [1, 4, 8, 16])
def test_pans_are_no_cuts(step):
    assert scores(pan(3, 12, step)).max() < 0.25


@pytest.mark.slow
def test_light_and_damage_are_no_cuts():
    shot = pan(5, 16, 2)
    flash = shot.copy()
    flash[8] = 255 - (255 - flash[8]) // 6
    exposure = shot.copy()
    exposure[8:] //= 2
    fade = (shot * np.linspace(1, 0, 16)[:, None, None, None]).astype(np.uint8)
    noise = shot.copy()
    noise[8] = np.random.default_rng(0).integers(0, 256, noise[8].shape)
    black = shot.copy()
    black[8] = 0
    for frames in (flash, exposure, fade, noise, black):
        assert find_cuts(frames, 0.3) == []


INTERRUPTIONS = {
    "flash": lambda frames: np.full_like(frames[:2], 255),
    "long darkness": lambda frames: np.random.default_rng(0).integers(0, 6, (30, *frames.shape[1:]), np.uint8),
    "a textured cover": lambda frames: pan(7, 3, 1) // np.uint8([1, 2, 4]),
}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("kind", INTERRUPTIONS)
def test_an_interruption_is_no_cut_if_the_view_returns(kind):
    shot = pan(5, 14, 1)
    between = INTERRUPTIONS[kind](shot)
    found = detected([*shot[:6], *between, *shot[8:]])
    assert (found.cuts(0.5), found.interruptions(0.5)) == ([], [[6, 6 + len(between)]])
    found = detected([*shot[:6], *between, *pan(2, 6, 1)])
    assert (bool(found.cuts(0.5)), found.interruptions(0.5)) == (True, []), "another shot follows"


@pytest.mark.slow
def test_a_reverse_shot_and_dim_light_are_no_interruptions():
    shot = pan(5, 20, 1)
    found = detected([*shot[:6], *pan(2, 8, 1), *shot[8:14]])
    assert (found.cuts(0.5), found.interruptions(0.5)) == ([6, 14], [])
    found = detected([*shot[:6], *shot[6:14] // 4, *shot[14:]])
    assert (found.cuts(0.5), found.interruptions(0.5)) == ([], [])


def dissolved(first, second, length):
    """Two shots of equal length, which blend in their middle."""
    share = np.clip((np.arange(len(first)) - len(first) // 2) / length + 0.5, 0, 1)[:, None, None, None]
    return ((1 - share) * first + share * second).astype(np.uint8)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("length", [4, 12, 30])
def test_a_dissolve_is_one_cut_near_its_middle(length):
    found = detected(dissolved(pan(1, length + 8, 1), pan(2, length + 8, 1)[::-1], length))
    assert found.cuts(0.5) == [pytest.approx(length / 2 + 4, abs=length / 4)]
    assert found.cuts(1) == []


@pytest.mark.slow
def test_a_dissolve_is_found_between_black_bars():
    frames = dissolved(pan(1, 16, 2, 180, 320), pan(2, 16, 1, 180, 320), 8)
    assert find_cuts(in_bars(frame, "letterbox") for frame in frames) == [pytest.approx(8, abs=2)]


@pytest.mark.slow
def test_a_fade_is_a_cut_only_if_another_view_follows():
    shot, gain = pan(5, 41, 1), np.minimum(np.abs(np.arange(-20, 21)) / 16, 1)[:, None, None, None]
    assert find_cuts((gain * shot).astype(np.uint8)) == []
    two = np.concatenate([shot[:20], pan(2, 21, 1)])
    assert find_cuts((gain * two).astype(np.uint8)) == [pytest.approx(20, abs=2)]


@pytest.mark.slow
def test_fog_and_a_loss_of_focus_are_no_dissolves():
    shot, amounts = pan(5, 24, 2), np.sin(np.linspace(0.1, 3, 24))
    foggy = [frame + 0.7 * amount * (200.0 - frame) for frame, amount in zip(shot, amounts, strict=True)]
    soft = [cv2.GaussianBlur(frame, (0, 0), 3 * amount) for frame, amount in zip(shot, amounts, strict=True)]
    assert find_cuts(np.uint8(foggy)) == find_cuts(soft) == []


@pytest.mark.slow
def test_frames_without_content():
    assert find_cuts(np.zeros((6, 40, 40, 3), np.uint8)) == []
    assert find_cuts(np.random.default_rng(0).integers(0, 256, (8, 40, 40, 3)).astype(np.uint8)) == []
    assert find_cuts(np.zeros((0, 4, 4, 3), np.uint8)) == find_cuts(np.zeros((1, 4, 4, 3), np.uint8)) == []


@pytest.mark.slow_repeats
@pytest.mark.parametrize("shape", [(1, 1), (2, 900), (900, 2), (7, 5)])
def test_odd_shapes(shape):
    frames = np.random.default_rng(0).integers(0, 256, (4, *shape, 3)).astype(np.uint8)
    assert find_cuts(frames) == []


def test_a_cut_to_black_is_a_cut():
    frames = np.concatenate([pan(1, 6, 1), np.zeros((6, 60, 80, 3), np.uint8)])
    assert find_cuts(frames) == [6]


def test_cuts_at_the_ends_and_two_frames():
    a, b = scene(1)[None], scene(2)[None]
    assert find_cuts(np.concatenate([a, b, b, b, b])) == [1]
    assert find_cuts(np.concatenate([a, a, a, a, b])) == [4]
    assert find_cuts(np.concatenate([a, b])) == [1]


@pytest.mark.slow
def test_threshold_is_monotone():
    frames = np.concatenate([pan(seed, 5, 12) for seed in range(4)])
    counts = [len(find_cuts(frames, threshold)) for threshold in (0.01, 0.3, 0.5, 0.8, 1.0)]
    assert counts == sorted(counts, reverse=True)
    assert counts[-1] == 0


@pytest.mark.slow
def test_the_number_of_threads_changes_nothing():
    frames = np.concatenate([pan(seed, 6, 5) for seed in range(2)])
    before = cv2.getNumThreads()
    try:
        results = []
        for threads in (1, 2, 4):
            cv2.setNumThreads(threads)
            results.append(scores(frames))
    finally:
        cv2.setNumThreads(before)
    np.testing.assert_array_equal(results[0], results[1])
    np.testing.assert_array_equal(results[0], results[2])


# ------------------------------------------------------------------------------------------------ real videos


@pytest.fixture(scope="module")
def davis():
    shots = []
    for folder in sorted(shared("data/davis480").iterdir()):
        files = sorted((folder / "color").glob("*.jpg"))
        frames = [cv2.imread(str(file), cv2.IMREAD_REDUCED_COLOR_4)[..., ::-1] for file in files]
        shots.append(np.stack([cv2.resize(frame, (160, 90), interpolation=cv2.INTER_AREA) for frame in frames]))
    return shots


@pytest.mark.slow
def test_no_cut_inside_the_shots_of_davis(davis):
    for shot in davis:
        for stride in (1, 4):
            assert scores(shot[::stride]).max() < 0.25


@pytest.mark.parametrize("times", [2, 3])
@pytest.mark.slow
def test_pictures_that_are_stored_several_times_are_no_cuts(davis, times):
    """As webcams in dim light, drawn animation and screen recordings store them, with a little noise of compression."""
    rng = np.random.default_rng(0)
    for shot in davis:
        repeated = np.repeat(shot[::5], times, axis=0)
        noisy = (repeated + rng.normal(0, 0.4, repeated.shape)).clip(0, 255).astype(np.uint8)
        assert find_cuts(noisy, 0.4) == []
    first, second = (np.repeat(shot[-20::5], times, axis=0) for shot in davis[:2])
    assert find_cuts(np.concatenate([first, second])) == [4 * times]


@pytest.mark.slow
def test_every_cut_between_the_shots_of_davis(davis):
    for first, second in itertools.combinations(davis, 2):
        assert find_cuts(np.concatenate([first[-5:], second[:5]])) == [5]


@pytest.mark.slow
def test_dissolves_between_the_shots_of_davis_and_none_inside_them(davis):
    assert [find_cuts(shot[::stride]) for shot in davis for stride in (1, 3)] == [[]] * 16
    for first, second in itertools.pairwise(davis):
        assert find_cuts(dissolved(first[:20], second[:20], 10)) == [pytest.approx(10, abs=3)]


@pytest.mark.slow
def test_the_cuts_of_the_sample_clip():
    """Seen by eye: frames 30, 76, 137, 187 and 242 are the first of new shots; at 96-105 vehicles rush past."""
    try:
        from everypoint.data.assets.fetch import fetch

        path = fetch("bikes")
    except (ImportError, AssetError) as error:
        pytest.skip(f"the sample clip is not here: {error}")
    from everypoint.config.sections import FramesOptions
    from everypoint.data.video.decoding.decode import read_frames
    from everypoint.data.video.sources.discover import Entry

    frames, meta = read_frames(Entry("bikes", "video", path), FramesOptions(max_side=320))
    assert meta.cuts == [30, 76, 137, 187, 242]
    assert find_cuts(frames, 0.3) == meta.cuts
    assert find_cuts(frames, 0.65) == meta.cuts


def in_bars(frame, kind):
    """A frame of 16:9 whose picture has 2.39:1 or 9:16."""
    height, width = frame.shape[:2]
    rows = round((height - width / 2.39) / 2) if kind == "letterbox" else 0
    columns = round((width - height * 9 / 16) / 2) if kind == "pillarbox" else 0
    return np.pad(frame[rows : height - rows, columns : width - columns], ((rows,) * 2, (columns,) * 2, (0, 0)))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("kind", ["letterbox", "pillarbox"])
def test_a_cut_is_found_between_black_bars(kind):
    frames = np.concatenate([pan(seed, 4, 2, 180, 320) for seed in (1, 2)])
    assert detected(in_bars(frame, kind) for frame in frames).cuts(0.5) == [4]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "first"), [("letterbox", 0), ("pillarbox", 1)])
def test_all_cuts_between_real_clips_are_found_in_bars_and_none_inside_them(kind, first):
    ends = {}
    for folder in sorted(shared("data/davis480_full").glob("*/color"))[first::2]:
        frames = [in_bars(cv2.imread(str(path))[..., ::-1], kind) for path in sorted(folder.glob("*.jpg"))]
        assert detected(frames).cuts(0.5) == [], folder
        ends[folder.parent.name] = frames[:5], frames[27:32]
    pairs = list(itertools.combinations(ends, 2))
    assert len(pairs) == 6
    assert [(a, b) for a, b in pairs if detected(ends[a][1] + ends[b][0]).cuts(0.5) != [5]] == []


@pytest.mark.slow
def test_real_views_return_after_darkness_and_other_shots_do_not(davis):
    dark, returned = np.random.default_rng(0).integers(0, 6, (3, *davis[0].shape[1:]), np.uint8), 0
    for shot, other in zip(davis, [*davis[1:], davis[0]], strict=True):
        found = detected([*shot[:5], *dark, *shot[8:12]])
        returned += (found.cuts(0.5), found.interruptions(0.5)) == ([], [[5, 8]])
        assert find_cuts([*shot[:5], *dark, *other[:8]])
    assert returned >= len(davis) - 1  # in libby, trees sweep across the whole frame meanwhile
