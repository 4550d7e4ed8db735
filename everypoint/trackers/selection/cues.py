"""What speaks for and against each candidate: its path, the pixels and features along it, and the flows.

A cue is an array that broadcasts to [K, T, N], for K candidates, with values of about -2 to 2. All cues of a point
depend on the video and on its own candidates alone.
"""

import functools
import itertools
from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.array_trees import by_frame
from everypoint.base.host.threads import in_threads
from everypoint.geometry import length, scale_index
from everypoint.trackers.alignment.appearance import Appearance, FeatureVolume
from everypoint.trackers.alignment.patch_loops import sample
from everypoint.trackers.alignment.patches import grid, warps
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.confidence.regression import Predictors
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.outline import Outlines
from everypoint.trackers.selection.support import SupportBlock, SupportCues
from everypoint.trackers.selection.twins import colours_at, twin_cues

UNIT_CELLS = 256  # a unit of length is a pixel of a frame with this many pixels squared, as in TAP-Vid's metrics
RADIUS_SAMPLES = 4  # of a patch
FINE_SPACING_PX, COARSE_SPACING_PX, COARSE_SHRINK = 1.75, 7.0, 4  # the coarse patch is read from a smaller frame
SURFACE_LEVELS = 14.0  # colour difference up to which a pixel of a patch belongs to the point's own surface
EQUAL_LEVELS = 6.0  # colour difference at which two pixels count as half equal
MAX_STRETCH = 3.0  # of a candidate's patch
RING_PX = 12.0 * np.array([(1, 0), (0, 1), (-1, 0), (0, -1)], np.float32)  # places from which a point should stand out
THUMBNAIL = 64  # side of the images that show whether the camera stands still
NOISE_LEVELS, CLEAR_DETAIL_LEVELS = 3.0, 10.0  # of the local contrast in those
CHANGED_SHARE = 0.25  # of that contrast, by which a pixel counts as half changed
VOTE = "shown by the tracker"  # the cue that is 1 where the first candidate's source shows a point, and -1 elsewhere

_AWAY = (grid(RADIUS_SAMPLES)[:2] ** 2).sum(0)
# The weights of a patch's samples: over all of it, and over its middle.
_BELL = np.exp(-_AWAY / RADIUS_SAMPLES**2) / np.exp(-_AWAY / RADIUS_SAMPLES**2).sum()
_MIDDLE = np.exp(-2 * _AWAY) / np.exp(-2 * _AWAY).sum()


def unit_px(size: Sequence[int]) -> float:
    """The unit of the network's lengths in frames of ``size`` (H, W)."""
    return float(np.sqrt(size[0] * size[1]) / UNIT_CELLS)


class Surroundings(NamedTuple):
    """The pixels and edges around N queries."""

    fine: np.ndarray  # [N, 3, P], the colours of their patches
    coarse: np.ndarray
    middle: np.ndarray  # see `twins.colours_at`
    outlines: Outlines


class Origin(NamedTuple):
    """What is remembered of N queries that may lie far outside the frames in which their candidates are rated."""

    surroundings: Surroundings
    zoom: np.ndarray  # [N], px of these frames per px of the queries' own
    xy: np.ndarray  # [N, 2], the queries in these frames' coordinates
    age: np.ndarray  # [N], frames from the queries to those in which the candidates start
    thumbnail: np.ndarray | None  # of each query's frame, unless these frames show only a region
    features: np.ndarray | None = None  # [N, C]


class Cues:
    """Computes the cues of candidates in ``images`` uint8 [T, H, W, 3]. All other evidence is optional."""

    def __init__(
        self,
        images: np.ndarray,
        features: FeatureVolume | None = None,
        flows: Flows | None = None,
        support: Sequence[SupportBlock] = (),
    ) -> None:
        self.images, self._features, self._flows = images, features, flows
        self._support = SupportCues(support) if support else None
        self.size = images.shape[1], images.shape[2]
        self.unit = unit_px(self.size)

    def surroundings(self, queries: np.ndarray) -> Surroundings:
        """Cut the surroundings of queries [N, 3] (t, x, y index) from these frames."""
        own, xy, unshaped = queries[:, 0].astype(int), queries[:, 1:], np.eye(2, dtype=np.float32)
        fine, coarse = (_patches_of(*of, own) for of in self._patch_warps(xy, unshaped))
        return Surroundings(fine, coarse, colours_at(self.images, queries), Outlines.around(self.images, queries))

    def of(self, candidates: Sequence[Candidate], queries: np.ndarray, origin: Origin | None = None) -> Predictors:
        """The cues of candidates that start at the queries [N, 3]. Their kinds differ; the track is first.

        With an ``origin``, they are compared with that instead of these queries.
        """
        xy, own = np.array([of.xy for of in candidates], np.float32), queries[:, 0].astype(int)
        if origin is None:
            zoom, age = np.ones(len(own), np.float32), np.zeros(len(own), int)
            origin = Origin(self.surroundings(queries), zoom, queries[:, 1:], age, None)
        unshaped = np.broadcast_to(np.eye(2, dtype=np.float32), (*xy.shape[1:], 2))
        shapes = np.array([unshaped if of.shape is None else of.shape for of in candidates], np.float32)
        shapes, around = shapes.clip(-MAX_STRETCH, MAX_STRETCH), origin.surroundings
        cues = self._of_paths(xy, own, origin) | self._of_frames(own, origin.thumbnail)
        cues |= twin_cues(self.images, xy, queries, self.unit, around.middle)
        cues["deformed"] = np.sqrt(np.abs(shapes - unshaped).max((-2, -1)))
        fine, coarse = self._patch_warps(xy, origin.zoom[:, None, None] * shapes)
        cues |= _of_patches("fine", *fine, around.fine, own) | _of_patches("coarse", *coarse, around.coarse, own)
        cues |= self._of_outlines(around.outlines.zoomed(origin.zoom), xy, shapes)
        if self._features is not None:
            cues |= _of_features(Appearance(self._features, queries, origin.features), xy, own)
        if self._flows is not None:
            cues |= self._of_flows(self._flows, xy, own)
        if self._support:
            cues |= self._support.of(xy, own)
        cues[VOTE] = (candidates[0].cues or {}).get("visible", np.zeros(1))
        for number, candidate in enumerate(candidates):
            is_own = (np.arange(len(candidates)) == number)[:, None, None]
            cues[candidate.kind] = is_own
            for name, values in (candidate.cues or {}).items():
                cues[f"{candidate.kind}: {name}"] = is_own * values
        return cues

    def _patch_warps(self, xy: np.ndarray, shapes: np.ndarray) -> list[tuple[np.ndarray, np.ndarray]]:
        """The images and the warps of the fine and of the coarse patches at index points with some shapes."""
        coarse = warps(scale_index(xy, self.size, self._small.shape[1:3]), COARSE_SPACING_PX / COARSE_SHRINK * shapes)
        return [(self.images, warps(xy, FINE_SPACING_PX * shapes)), (self._small, coarse)]

    def _of_paths(self, xy: np.ndarray, own: np.ndarray, origin: Origin) -> Predictors:
        """Where candidates [K, T, N, 2] lie, and how they move."""
        steps = np.diff(xy, axis=1)
        margin = np.minimum(xy + 0.5, np.array(self.size[::-1], np.float32) - 0.5 - xy).min(-1) / self.unit
        return {
            "time": np.log1p(np.abs(np.arange(xy.shape[1])[:, None] - own) + origin.age) / 2 - 1,
            "inside": np.tanh(margin / 2),
            "margin": np.tanh(margin / 16),
            "from the query": self._logged(xy - origin.xy),
            "from the track": self._logged(xy - xy[0]),
            "jolt": self._logged(np.diff(np.pad(steps, ((0, 0), (1, 1), (0, 0), (0, 0)), "edge"), axis=1)),
            **_on_both_sides("speed", self._logged(steps), own),
        }

    def _of_outlines(self, outlines: Outlines, xy: np.ndarray, shapes: np.ndarray) -> Predictors:
        """How large the queries' surfaces are, and whether their edges lie where each candidate expects them."""
        poses = outlines.poses(xy, shapes)
        shares = [outlines.compare(self.images[t], poses[:, t]) for t in range(xy.shape[1])]
        cues = {f"outline {name}": 4 * np.stack([of[name] for of in shares], 1) - 2 for name in shares[0]}
        cues["outline radius"] = np.log(outlines.radius / self.unit) - 2.5
        cues["outline contrast"] = 4 * outlines.weight.mean(1) - 3
        return cues

    def _of_flows(self, flows: Flows, xy: np.ndarray, own: np.ndarray) -> Predictors:
        """How far the flows to the next frame and back miss each candidate, and how much they vary around the track."""

        def flow(points: np.ndarray, direction: int) -> np.ndarray:
            """At points [K, T - 1, N, 2]: forwards from all frames but the last, or back from all but the first."""
            source = np.broadcast_to(np.arange(points.shape[1])[:, None] + (direction < 0), points.shape[:-1]).ravel()
            return np.nan_to_num(flows.sample(source, source + direction, points.reshape(-1, 2))).reshape(points.shape)

        steps, around = np.diff(xy, axis=1), flow(xy[0, :-1] + RING_PX[:, None, None] / 2, 1)
        misses = np.array([self._logged(flow(xy[:, :-1], 1) - steps), self._logged(flow(xy[:, 1:], -1) + steps)])
        return {
            "has flows": np.ones(1),
            **_on_both_sides("better flow misses", misses.min(0), own),
            **_on_both_sides("worse flow misses", misses.max(0), own),
            **_on_both_sides("flows vary", self._logged(around - around.mean(0)).mean(0, keepdims=True), own),
        }

    def _of_frames(self, own: np.ndarray, thumbnail: np.ndarray | None) -> Predictors:
        """How much of the image's detail is where it was in the queries' frames, and in the adjacent frames."""
        of_queries = self.thumbnails[own] if thumbnail is None else thumbnail
        by_bytes = {one.tobytes(): one for one in of_queries}  # most queries share their frames
        unchanged = {key: _unchanged(one[None], self.thumbnails) for key, one in by_bytes.items()}
        since_query = np.column_stack([unchanged[one.tobytes()] for one in of_queries])
        return {"image unchanged": since_query, **_on_both_sides("image still", self._stillness[None, :, None], own)}

    @functools.cached_property
    def _stillness(self) -> np.ndarray:
        """:func:`_unchanged` [T - 1] from each frame to the next, which all batches of points share."""
        return _unchanged(self.thumbnails[:-1], self.thumbnails[1:])

    def _logged(self, offsets: np.ndarray) -> np.ndarray:
        """The lengths of offsets [..., 2] as a cue."""
        return np.log(0.3 + np.minimum(length(offsets) / self.unit, UNIT_CELLS)) / 1.5

    @functools.cached_property
    def _small(self) -> np.ndarray:
        """The frames at a quarter of their sides."""
        sides = [max(side // COARSE_SHRINK, 2) for side in self.size[::-1]]
        return np.array(list(in_threads(lambda of: cv2.resize(of, sides, interpolation=cv2.INTER_AREA), self.images)))

    @functools.cached_property
    def thumbnails(self) -> np.ndarray:
        """Small grey frames without their low frequencies, [T, THUMBNAIL, THUMBNAIL]."""
        means = ((of[..., 0].astype(np.float32) + of[..., 1] + of[..., 2]) / 3 for of in self._small)
        greys = [cv2.resize(mean, (THUMBNAIL, THUMBNAIL), interpolation=cv2.INTER_AREA) for mean in means]
        return np.array([grey - cv2.blur(grey, (5, 5)) for grey in greys])


def _unchanged(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """The share [T] of the detail of some thumbnails that is unchanged in others, as a cue."""
    detail = np.reshape([cv2.blur(np.abs(image), (3, 3)) for image in first], (len(first), -1))
    change = np.abs(second - first).reshape(len(second), -1) / (detail + NOISE_LEVELS)
    is_unchanged = 1 / (1 + (change / CHANGED_SHARE) ** 2)
    weight = np.minimum(detail, CLEAR_DETAIL_LEVELS) ** 2 + 1e-3  # noise has little weight
    return 4 * (weight * is_unchanged).sum(-1) / weight.sum(-1) - 2


def _on_both_sides(name: str, steps: np.ndarray, own: np.ndarray) -> Predictors:
    """Values [K, T - 1, N] of the steps between frames as two cues: of the step towards the query, and the other."""
    padded = np.pad(steps, ((0, 0), (1, 1), (0, 0)), "edge")
    before, after, later = padded[:, :-1], padded[:, 1:], np.arange(steps.shape[1] + 1)[:, None] > own
    return {f"{name}, inwards": np.where(later, before, after), f"{name}, outwards": np.where(later, after, before)}


def _of_features(appearance: Appearance, xy: np.ndarray, own: np.ndarray) -> Predictors:
    """The cosines of candidates [K, T, N, 2] with their queries, and with themselves in the adjacent frames.

    A candidate stands out if it is more like its query than all places on a ring around the first candidate.
    """
    cosine = np.array([appearance.like_queries(candidate) for candidate in xy])
    ring = np.max([appearance.like_queries(xy[0] + offset) for offset in RING_PX], axis=0)
    features = (appearance.at(t, xy[:, t].reshape(-1, 2)) for t in range(xy.shape[1]))
    steps = [np.vecdot(before, after).reshape(len(xy), -1) for before, after in itertools.pairwise(features)]
    return {
        "has features": np.ones(1),
        "like the query": 3 * cosine - 1.5,
        "stands out": 4 * (cosine - ring),
        **_on_both_sides("like itself", 3 * np.stack(steps, 1) - 2, own),
    }


def _patches_of(images: np.ndarray, warp: np.ndarray, own: np.ndarray) -> np.ndarray:
    """The colours [N, 3, P] at warps [N, 2, 3] of the frames ``own`` [N]."""
    return by_frame(own, lambda t, rows: sample(images[t], warp[rows], RADIUS_SAMPLES))


def _of_patches(scale: str, images: np.ndarray, warp: np.ndarray, first: np.ndarray, own: np.ndarray) -> Predictors:
    """Compare the patches at warps [K, T, N, 2, 3] with the ``first`` ones, and with those of the frame before."""
    query, compared, changes, before = _QueryPatches(first), [], [], None
    for t in range(warp.shape[1]):
        colours = sample(images[t], warp[:, t].reshape(-1, 2, 3), RADIUS_SAMPLES).reshape(len(warp), *first.shape)
        compared.append(query.compare(colours))
        if before is not None:
            changes.append(_changes(before, colours))
        before = colours
    cues = query.texture | {name: np.stack([of[name] for of in compared], 1) for name in compared[0]}
    for name in changes[0]:
        cues |= _on_both_sides(name, np.stack([of[name] for of in changes], 1), own)
    return {f"{scale} {name}": values for name, values in cues.items()}


class _QueryPatches:
    """The ``colours`` [N, 3, P] around N queries: luma and two differences of colours."""

    def __init__(self, colours: np.ndarray) -> None:
        self._colours, self._middle = colours, colours @ _MIDDLE
        from_middle = _distance(colours, self._middle[..., None])
        surface = _BELL / (1 + (from_middle / SURFACE_LEVELS) ** 4)
        self._surface = surface / surface.sum(1, keepdims=True)
        self._luma = colours[:, 0] - (colours[:, 0] @ _BELL)[:, None]
        self._contrast = np.sqrt(self._luma**2 @ _BELL)
        side = 2 * RADIUS_SAMPLES + 1
        slopes = np.gradient(colours[:, 0].reshape(-1, side, side), axis=(1, 2))
        down, across = (of.reshape(len(colours), -1) for of in slopes)
        edges = _BELL * (np.hypot(down, across) + 0.1)
        self._edges = edges / edges.sum(1, keepdims=True)
        xx, xy, yy = (product @ _BELL for product in (across**2, across * down, down**2))
        weakest = (xx + yy) / 2 - np.hypot((xx - yy) / 2, xy)
        self.texture = {
            "contrast": _levels(self._contrast),
            "corner": _levels(np.sqrt(weakest.clip(0))),
            "surface contrast": _levels(np.vecdot(from_middle, self._surface)),
            "surface share": 3 * surface.sum(1) - 1.5,
        }

    def compare(self, colours: np.ndarray) -> Predictors:
        """How patches [K, N, 3, P] differ from these, each [K, N]. A shadow changes the luma, but hardly the hue."""
        apart, middle = _distance(colours, self._colours), colours @ _MIDDLE
        equal = 1 / (1 + (apart / EQUAL_LEVELS) ** 2)
        luma = colours[..., 0, :] - (colours[..., 0, :] @ _BELL)[..., None]
        contrast = np.sqrt(luma**2 @ _BELL)
        hues = [of[..., 1:] / (of[..., :1] + 16) for of in (middle, self._middle)]
        return {
            "middle differs": _levels(apart @ _MIDDLE),
            "surface differs": _levels(np.vecdot(apart, self._surface)),
            "all differs": _levels(apart @ _BELL),
            "surface equal": 3 * np.vecdot(equal, self._surface) - 1.5,
            "edges equal": 3 * np.vecdot(equal, self._edges) - 1.5,
            "correlation": 1.5 * ((luma * self._luma) @ _BELL) / (contrast * self._contrast + 1),
            "more contrast": np.log((contrast + 1) / (self._contrast + 1)),
            "brighter": 2 * np.log((middle[..., 0] + 16) / (self._middle[:, 0] + 16)),
            "other hue": _levels(100 * length(hues[0] - hues[1])),
        }


def _changes(before: np.ndarray, after: np.ndarray) -> Predictors:
    """How patches [K, N, 3, P] of two adjacent frames differ, each [K, N]."""
    apart = _distance(before, after)
    return {"middle changes": _levels(apart @ _MIDDLE), "all changes": _levels(apart @ _BELL)}


def _distance(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """Between colours [..., 3, P]."""
    difference = first - second
    return np.sqrt(np.einsum("...cp,...cp->...p", difference, difference))


def _levels(difference: np.ndarray) -> np.ndarray:
    """A difference of up to 255 levels as a cue."""
    return np.log(1 + difference) - 2
