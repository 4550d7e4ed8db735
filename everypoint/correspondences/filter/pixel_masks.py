"""The cycle check and the appearance check of all pixels of many flows.

The rules are those of :func:`.filter.classify`, which runs on a GPU. On a CPU, a compiled loop applies them.
"""

import functools
from collections.abc import Iterator, Sequence

import numpy as np
import torch

from everypoint.base.artifacts.flows import decode_flow
from everypoint.base.host.threads import in_threads
from everypoint.base.numerics.compiled import compiled, inlined
from everypoint.base.numerics.lookups import ONE, between, blend
from everypoint.base.numerics.overlap import through_device
from everypoint.correspondences.filter.filter import PairFlows, classify
from everypoint.correspondences.filter.video import MatchVideo

NO_FEATURES = np.zeros((1, 1, 0), np.float32)


def pixel_masks(video: MatchVideo, pairs: Sequence[tuple[int, int]]) -> Iterator[np.ndarray]:
    """Yield bool [2, H * W] per pair: the pixels that pass both checks, and those that pass the cycle check only."""
    if not video.pixels.is_cuda:
        return in_threads(functools.partial(_masks_on_host, video), pairs, torch.get_num_threads())

    def read(pair: tuple[int, int]) -> tuple[int, int, np.ndarray, np.ndarray]:
        i, j = pair
        return i, j, np.array(video.store.encoded(i, j)), np.array(video.store.encoded(j, i))

    def check(given: tuple[int, int, np.ndarray, np.ndarray]) -> torch.Tensor:
        i, j, forward, backward = given
        flows = PairFlows(abs(i - j), video.field(forward), video.field(backward), video.map(i), video.map(j))
        classes = classify(video.pixels, flows.forward.reshape(2, -1).T, flows, video.options, for_score=False)
        return torch.stack([classes.cycle, classes.vetoed])

    return through_device(read, check, pairs, video.pixels.device)


def _masks_on_host(video: MatchVideo, pair: tuple[int, int]) -> np.ndarray:
    (i, j), options = pair, video.options
    maps = [video.map(t) if video.checks_appearance(abs(i - j)) else None for t in pair]
    first, second = (NO_FEATURES if of is None else of.rows.view(*of.shape, -1).numpy() for of in maps)
    forward, backward = (decode_flow(video.store.encoded(*frames)) for frames in ((i, j), (j, i)))
    masks = np.zeros((2, *video.store.size), bool)
    _check(forward, backward, first, second, options.cycle_threshold, float(options.appearance_threshold), masks)
    return masks.reshape(2, -1)


@inlined
def _cosine(first: np.ndarray, x: float, y: float, second: np.ndarray, u: float, v: float) -> float:
    """The cosine of the bilinear features at the cell (x, y) of one map [h, w, C] and at (u, v) of another."""
    (x0, x1, dx), (y0, y1, dy) = between(x, first.shape[1]), between(y, first.shape[0])
    (u0, u1, du), (v0, v1, dv) = between(u, second.shape[1]), between(v, second.shape[0])
    a0, a1, a2, a3 = (ONE - dx) * (ONE - dy), dx * (ONE - dy), (ONE - dx) * dy, dx * dy
    b0, b1, b2, b3 = (ONE - du) * (ONE - dv), du * (ONE - dv), (ONE - du) * dv, du * dv
    product = square_a = square_b = np.float32(0)
    for k in range(first.shape[2]):
        a = a0 * first[y0, x0, k] + a1 * first[y0, x1, k] + a2 * first[y1, x0, k] + a3 * first[y1, x1, k]
        b = b0 * second[v0, u0, k] + b1 * second[v0, u1, k] + b2 * second[v1, u0, k] + b3 * second[v1, u1, k]
        product += a * b
        square_a += a * a
        square_b += b * b
    return float(product / np.sqrt(max(float(square_a * square_b), 1e-12)))


@compiled
def _check(
    forward: np.ndarray,
    backward: np.ndarray,
    first: np.ndarray,
    second: np.ndarray,
    cycle_threshold: float,
    appearance_threshold: float,
    out: np.ndarray,
) -> None:
    """Set the masks ``out`` [2, H, W] from both flows [H, W, 2] and both feature maps, which may have no channels."""
    height, width = forward.shape[:2]
    down, across = first.shape[0] / height, first.shape[1] / width  # cells per pixel
    for y in range(height):
        for x in range(width):
            u, v = x + forward[y, x, 0], y + forward[y, x, 1]
            if not (0 <= u <= width - 1 and 0 <= v <= height - 1):
                continue
            (u0, u1, du), (v0, v1, dv), square = between(u, width), between(v, height), 0.0
            for k in range(2):
                back = blend(backward[v0, u0, k], backward[v0, u1, k], backward[v1, u0, k], backward[v1, u1, k], du, dv)
                square += (forward[y, x, k] + back) ** 2
            if not square < cycle_threshold**2:
                continue
            is_alike = True
            if first.shape[2]:
                cell_x, cell_y = (x + 0.5) * across - 0.5, (y + 0.5) * down - 0.5
                cell_u, cell_v = (u + 0.5) * across - 0.5, (v + 0.5) * down - 0.5
                is_alike = _cosine(first, cell_x, cell_y, second, cell_u, cell_v) > appearance_threshold
            out[0 if is_alike else 1, y, x] = True
