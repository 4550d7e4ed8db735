"""Known tracks in random layouts, names, scales and orders get their true score, or a refusal that names the cause."""

import re
from dataclasses import replace

import numpy as np
import pytest
import torch

from everypoint.errors import InputError
from everypoint.evaluate.predictions import Layout, load_prediction
from everypoint.evaluate.protocol import results_of
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import tapvid_metrics

SIZES = [(256, 256), (480, 854), (854, 480), (476, 854), (384, 512), (1080, 1920), (1, 1)]
VISIBILITIES = {  # name -> from booleans
    "visibility": lambda seen: seen,
    "visibles": lambda seen: seen.astype(np.uint8),
    "pred_visibility": lambda seen: np.where(seen, 0.8, 0.3),
    "vis_e": lambda seen: np.where(seen, 2.5, -1.0),
    "visible_logits": lambda seen: np.where(seen, 0.4, -0.4)[..., None],
    "occluded": lambda seen: ~seen,
    "occlusion": lambda seen: np.where(seen, -3.0, 0.7),
    "occlusion_preds": lambda seen: np.where(seen, 0.1, 0.9),
    "visconfs_e": lambda seen: np.stack([np.full(seen.shape, 0.9), np.where(seen, 0.9, 0.6)], -1),
}
CAUSES = {  # a mistake -> the words of a message that names it
    "size": "--size",
    "columns": "--columns",
    "rows": "another order|order of the rows",
    "polarity": "inverted",
    "name": "could be it",
}


def benchmark(random, count=None):
    """Queries of smooth tracks with occlusions, and their mode. Some have as many queries as frames."""
    frames, mode = random.integers(6, 20), random.choice(["first", "strided"])
    count = count or random.choice([frames, 9, 30])
    steps = random.normal(0, 0.004, (count, frames, 2)) + random.normal(0, 0.006, (count, 1, 2))
    points = random.uniform(0.2, 0.8, (count, 1, 2)) + steps.cumsum(1)
    return sample_queries(points, random.random((count, frames)) < 0.25, mode), mode


def tracker(random, sampled, at_query=0.0):
    """Imperfect tracks [N, T, 2] at 256x256 and their visibility; ``at_query`` scales the error in the query frame."""
    queried = np.arange(sampled.gt_occluded.shape[1]) == sampled.frames[:, None]
    error = random.normal(0, 1, sampled.gt_tracks.shape) * np.where(queried, at_query, 2)[..., None]
    return 256 * sampled.gt_tracks + error, queried | (sampled.gt_occluded == (random.random(queried.shape) < 0.1))


def write(path, seed, sampled, xy, seen, size, mistakes):
    """Save tracks in the layout that ``seed`` selects, with these mistakes."""
    random = np.random.default_rng(seed)
    shuffled, pair = random.permutation(len(xy)), random.choice(len(xy), 2, replace=False)
    rows = np.arange(len(xy))
    rows[pair] = rows[pair[::-1]]
    rows = shuffled if random.random() < 0.7 else rows
    with_queries, frames_first, batch, index = random.random(4) < 0.5
    with_queries &= "rows" not in mistakes
    rows = rows if with_queries or "rows" in mistakes else np.arange(len(xy))
    offset = 0.5 * (index and size != (1, 1))

    name, flags = random.choice(list(VISIBILITIES)), ~seen if "polarity" in mistakes else seen
    tracks = (xy / 256 * size[::-1] - offset)[rows, :, :: -1 if "columns" in mistakes else 1]
    arrays = {random.choice(["tracks", "pred_tracks", "trajs_e", "trajectories"]): tracks}
    arrays |= {"mask": flags[rows]} if "name" in mistakes else {name: VISIBILITIES[name](flags[rows])}
    arrays = {key: array.swapaxes(0, 1) if frames_first else array for key, array in arrays.items()}
    if with_queries:
        columns = [[0, 1, 2], [0, 2, 1], [2, 1, 0]][random.integers(3)]
        queries = sampled.query_points * (1, *size) - (0, offset, offset)
        arrays[random.choice(["queries", "query_points"])] = queries[rows][:, columns]
    arrays = {str(key): np.ascontiguousarray(array[None] if batch else array) for key, array in arrays.items()}
    if path.suffix == ".pt":
        torch.save({key: torch.from_numpy(array.copy()) for key, array in arrays.items()}, path)
    else:
        np.savez(path, **arrays)
    return "tn" if frames_first else "nt"


def scored(path, sampled, mode, layout):
    tracks, _ = load_prediction(path, sampled, layout)
    return results_of(tracks, np.arange(len(sampled.ids)), sampled, mode)["modes"]["average_jaccard"]


@pytest.mark.parametrize("seeds", [range(40), pytest.param(range(40, 200), marks=pytest.mark.slow)])
def test_every_file_gets_its_true_score_or_a_refusal_that_names_a_mistake(tmp_path, seeds):
    refused = dict.fromkeys(CAUSES, 0)
    for seed in seeds:
        random = np.random.default_rng([seed, 0])
        sampled, mode = benchmark(random)
        xy, seen = tracker(random, sampled)
        truth = sampled.query_points, 256 * sampled.gt_tracks, sampled.gt_occluded
        expected = tapvid_metrics(*truth, xy, ~seen, mode)["average_jaccard"]
        size, wrong_size = (SIZES[k] for k in random.choice(len(SIZES), 2, replace=False))
        mistakes = {mistake for mistake in CAUSES if random.random() < 0.25}
        path, order = tmp_path / f"a{random.choice(['.npz', '.pt'])}", "auto"
        while True:  # like a user, who corrects what each message names
            true_order = write(path, seed, sampled, xy, seen, size, mistakes)
            try:
                score = scored(path, sampled, mode, Layout(order, wrong_size if "size" in mistakes else size))
                break
            except InputError as error:
                message = str(error)
            if "fits both orders" in message and mistakes:
                order = true_order
                continue
            named = {mistake for mistake in mistakes if re.search(CAUSES[mistake], message)}
            assert named, (seed, mistakes, message)
            refused |= {mistake: refused[mistake] + 1 for mistake in named}
            mistakes -= named
        assert score == pytest.approx(expected, abs=1e-9), (seed, mistakes)
    assert min(refused.values()) >= len(seeds) / 10


@pytest.mark.parametrize("count", [1, 3, 12, pytest.param(200, marks=pytest.mark.slow)])
def test_a_tracker_that_is_inexact_at_its_queries_is_still_scored(tmp_path, count):
    for seed in range(10):
        random = np.random.default_rng(seed)
        sampled, mode = benchmark(random, count)
        xy, seen = tracker(random, sampled, at_query=np.exp(random.normal(-0.7, 1.2, (len(sampled.ids), 1))))
        np.savez(tmp_path / "a.npz", tracks=xy, visibility=seen)
        layout = Layout("nt", (256, 256))
        unchecked = scored(tmp_path / "a.npz", sampled, mode, replace(layout, check=False))
        assert scored(tmp_path / "a.npz", sampled, mode, layout) == unchecked


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("change", "message", "cure"),
    [
        (lambda xy: xy / 256, "normalised, from 0 to 1; use --size 1x1", {"size": (1, 1)}),
        (lambda xy: xy * (854, 476) / 256, "use --size 476x854", {"size": (476, 854)}),
        (lambda xy: xy * 255 / 256, "use --size 255x255", {"size": (255, 255)}),
        (lambda xy: xy[..., ::-1], "x and y seem to be swapped; state", {"columns": "yx"}),
        (lambda xy: xy[..., ::-1] * 2, "swapped, and .* --size 512x512", {"columns": "yx", "size": (512, 512)}),
        (lambda xy: xy[:, ::-1], "run backwards", None),
        (lambda xy: np.roll(xy, -1, axis=1), "shifted by one frame", None),
    ],
)
def test_the_message_has_the_option_that_gives_the_right_score(tmp_path, change, message, cure):
    sampled, mode = benchmark(np.random.default_rng(0), 30)
    np.savez(tmp_path / "a.npz", tracks=change(256 * sampled.gt_tracks), occluded=sampled.gt_occluded)
    layout = Layout(size=(256, 256))
    with pytest.raises(InputError, match=message):
        scored(tmp_path / "a.npz", sampled, mode, layout)
    assert cure is None or scored(tmp_path / "a.npz", sampled, mode, replace(layout, **cure)) == 1
