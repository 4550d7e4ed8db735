"""The places of key frames that are most like some points, beside those where their tracks are."""

from typing import NamedTuple

import numpy as np
from scipy.ndimage import map_coordinates
from scipy.special import softmax

from everypoint.base.host.threads import for_each, torch_on_one_thread
from everypoint.correspondences.features.key_frames import KeyFrame, KeyFrames, unit
from everypoint.trackers.alignment.appearance import FeatureVolume

PEAKS = 5  # per key frame: four legs and one more
SHARPNESS = 10.0  # of the softmax over cosines that places a peak between cells
QUERY_SHARE = 0.5  # of a point's appearance; the rest is the mean of its examples
AROUND = np.mgrid[-1:2, -1:2].reshape(2, 9, 1)


class Candidates(NamedTuple):
    """For K key frames and N points, their tracked place and then ``PEAKS`` others: arrays [K, N, 1 + PEAKS]."""

    xy: np.ndarray  # [..., 2], index points
    cosine: np.ndarray  # with the point; -1 where it was not searched
    rival: np.ndarray  # by how much more the place is like another one in the query's frame; 0 for a mutual match
    motion: np.ndarray  # of the place against the camera, 0 to 1


def candidates_of(
    keys: KeyFrames, tracked: np.ndarray, home: np.ndarray, examples: np.ndarray, searched: np.ndarray
) -> Candidates:
    """Compare points with all cells of key frames.

    Args:
        keys: K key frames, of which those in use are known.
        tracked: index points [K, N, 2].
        home: int [N], the key frame that stands for each query. It is one of the examples.
        examples: bool [K, N], where a track shows its point.
        searched: bool [K, N].
    """
    first, typical = _appearance(keys, tracked, home, examples)
    shape = *searched.shape, 1 + PEAKS
    found = Candidates(tracked[:, :, None].repeat(1 + PEAKS, 2), np.full(shape, -1.0), np.zeros(shape), np.zeros(shape))
    at_home = {k: np.concatenate(keys.known[k].features()) for k in np.unique(home)}

    def search(k: int) -> None:
        rows = np.flatnonzero(searched[k])
        frame = keys.known[k]
        features = np.concatenate(frame.features())
        cosines = cosines_of(typical[rows], features).reshape(len(rows), *frame.grid.shape)
        places = np.concatenate([frame.grid.to_cells(tracked[k, rows, None]), _peaks(cosines.copy())], 1)
        x, y = np.moveaxis(places, -1, 0)
        cells = frame.grid.numbers(places)
        found.xy[k, rows, 1:] = frame.grid.to_frame(places[:, 1:])
        found.cosine[k, rows] = map_coordinates(cosines, [np.indices(x.shape)[0], y, x], order=1, mode="nearest")
        found.motion[k, rows] = frame.motion().ravel()[cells]
        for key in np.unique(home[rows]):
            own = home[rows] == key
            distinct, which = np.unique(cells[own], return_inverse=True)
            best = cosines_of(features[distinct], at_home[key]).max(1)[which]
            found.rival[k, rows[own]] = (best - np.vecdot(features[cells[own]], first[rows[own], None])).clip(0)

    for_each(search, np.flatnonzero(searched.any(1)).tolist())
    return found


def cosines_of(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """Of unit vectors [n, C] and [m, C], [n, m]. Unlike numpy's product, its bits do not depend on the threads."""
    import torch

    with torch_on_one_thread():
        return (torch.from_numpy(first) @ torch.from_numpy(second).T).numpy()


def _appearance(
    keys: KeyFrames, tracked: np.ndarray, home: np.ndarray, examples: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """The unit features [N, C] of the queries, and those that are typical of their points."""
    first, total = np.zeros((2, len(home), keys.known[home[0]].cells.shape[-1] - 1), np.float32)
    for k in np.flatnonzero(examples.any(1)).tolist():
        features = _features_at(keys.known[k], tracked[k, examples[k]])
        total[examples[k]] += features
        first[home == k] = features[home[examples[k]] == k]
    return first, unit(QUERY_SHARE * first + (1 - QUERY_SHARE) * unit(total))


def _features_at(frame: KeyFrame, xy: np.ndarray) -> np.ndarray:
    return FeatureVolume(frame.features()[None], frame.grid.shape).at(0, frame.grid.to_cells(xy))


def _peaks(cosines: np.ndarray) -> np.ndarray:
    """The highest places [n, PEAKS, 2] of maps [n, h, w], between their cells. Each is erased from its map."""
    count, h, w = cosines.shape
    rows = np.arange(count)
    peaks = []
    for _ in range(PEAKS):
        y, x = np.divmod(cosines.reshape(count, -1).argmax(1), w)
        y = (y + AROUND[0]).clip(0, h - 1)
        x = (x + AROUND[1]).clip(0, w - 1)
        shares = softmax(SHARPNESS * cosines[rows, y, x], axis=0)
        peaks.append(np.column_stack([(shares * x).sum(0), (shares * y).sum(0)]))
        cosines[rows, y, x] = -1
    return np.stack(peaks, 1)
