"""Template alignment: points that keep to their own patches, where flows would let them slide off.

The flow on a horn, a finger or a cable is mostly that of the background. So each point's patch is also followed from
its query outwards. It starts where the flows have the point. Where it does not fit there, it goes on as it moved, and
then searches around. It goes on turning as it did, so it stays on the spoke of a wheel. On the way it learns which of
its pixels move with it, and is renewed as its appearance changes.

A patch alone is a worse tracker than the flows. It replaces them only where it shows the query much better.
"""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from everypoint.base.array_trees import by_frame, concatenated, copied, overwrite, take
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import TrackArrays, even_batches
from everypoint.geometry import Scaling, inside_index, length
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.alignment.lines import slid
from everypoint.trackers.alignment.patch_loops import align, sample, search
from everypoint.trackers.alignment.patches import PLAIN, Aligned, Patches, angle, cut, turned, warps
from everypoint.trackers.alignment.texture import Surfaces

RADIUS_PX, REACH_PX = 10, 16  # of a patch, and of the search around its expected place
CLEAR_MISFIT, GOOD_MISFIT, LOOSE_MISFIT = 0.3, 0.4, 0.65  # nothing else is tried; it is confirmed; it still holds
LEAVE_SHARE, STAY_AWAY_SHARE = 0.6, 0.9  # of its misfit on the track, at which a patch leaves it, and stays away
BETTER_SHARE = 0.5  # the same with the query's patch over all these frames, at which the track follows the patch
PLAINLY_SHARE = 0.2  # ... and at which it does so whatever the features say: they hardly see thin things
SAME_PX, NEAR_PX = 2.0, 4.0  # between places that are the same, and that are the same but for the errors of both
PLACED_PX, VAGUE_PX = 0.22, 0.6  # of deviation up to which a patch counts; and counts if the features agree with it
ALIKE_COSINE, UNLIKE_COSINE = 0.05, 0.1  # gain in similarity at which the features agree; loss at which they object
MAX_DEFORMATION = 0.35  # change of shape from frame to frame, besides a turn, that no surface makes
TURN_RAD, MAX_TURN_RAD = 0.4, 0.6  # of a patch that fits nowhere next to its query; and of any patch
TURNED_SHARE = 0.8  # of its misfit that a patch must reach by such a turn
MIN_SPIN_RAD = 0.15  # per frame, from which a patch is expected to go on turning
STIFFNESS = 20.0  # resists changes of shape away from the track: a thin thing tells little of its shape
LEARN_SHARE = 0.45  # of a new frame in what is known of a patch
JOLT_PX, TWIN_MISFIT = 8.0, 0.1  # from its expected place, at which a patch may be on a twin; by which twins differ
PATIENCE_FRAMES = 3  # for which a lost patch is searched
POINTS_AT_ONCE = 96  # of one thread: more would leave the processor's cache


class TemplateFits(NamedTuple):
    """Where the patches of N points are in T frames, all float32."""

    warp: np.ndarray  # [T, N, 2, 3]
    step: np.ndarray  # [T, N], misfit of the renewed patch there
    misfit: np.ndarray  # [T, N], of the query's patch there
    on_track: np.ndarray  # [T, N], of the query's patch where the flows have the point
    deviation: np.ndarray  # [T, N], px

    @property
    def good(self) -> np.ndarray:
        """Where the query's patch fits and has enough texture to place the point, bool [T, N]."""
        return (self.misfit < GOOD_MISFIT) & (self.deviation < PLACED_PX)

    def holds(self, tracks: np.ndarray) -> np.ndarray:
        """Where the renewed patch fits, has enough texture, and lies on tracks [T, N, 2]; bool [T, N]."""
        is_placed = (self.step < GOOD_MISFIT) & (self.deviation < PLACED_PX)
        return is_placed & (length(self.warp[..., 2] - tracks) < SAME_PX)


def align_templates(images: np.ndarray, queries: np.ndarray, tracks: np.ndarray) -> TemplateFits:
    """Follow the patches of queries [N, 3] (t, x, y index) beside tracks [T, N, 2] through frames [T, H, W, 3]."""

    def fits_of(rows: slice) -> TemplateFits:
        start = TemplateState.start(query_patches(images, queries[rows]), warps(queries[rows, 1:]))
        return _followed(start, images, queries[rows, 0], tracks[:, rows])[0]

    return _joined(in_threads(fits_of, even_batches(len(queries), POINTS_AT_ONCE)))


def continue_templates(
    start: TemplateState, images: np.ndarray, times: np.ndarray, tracks: np.ndarray, last: int
) -> tuple[TemplateFits, TemplateState]:
    """The same from their states in the frames ``times`` [N]. Also returns their states in the frame ``last``."""

    def followed(rows: slice) -> tuple[TemplateFits, TemplateState]:
        return _followed(take(start, rows), images, times[rows], tracks[:, rows], last)

    fits, states = zip(*in_threads(followed, even_batches(len(times), POINTS_AT_ONCE)), strict=True)
    return _joined(fits), concatenated(*states)


def query_patches(images: np.ndarray, queries: np.ndarray) -> Patches:
    """The patches of queries [N, 3] (t, x, y index)."""
    return by_frame(queries[:, 0], lambda t, rows: cut(images[t], warps(queries[rows, 1:]), RADIUS_PX))


def _joined(groups: Iterable[TemplateFits]) -> TemplateFits:
    return TemplateFits(*map(np.hstack, zip(*groups, strict=True)))


def _followed(
    start: TemplateState, images: np.ndarray, times: np.ndarray, tracks: np.ndarray, last: int | None = None
) -> tuple[TemplateFits, TemplateState]:
    """See :func:`continue_templates`."""
    own, zoom, kept = times.astype(int), start.zoom[:, None, None], copied(start)
    fits = TemplateFits(warps(tracks, zoom * np.eye(2)), *np.ones((4, *tracks.shape[:2]), np.float32))
    for values in fits[1:]:
        values[own, np.arange(len(own))] = 0
    near = inside_index(tracks, *images.shape[1:3])
    for direction in (1, -1):
        state = copied(start)
        for t in range(len(tracks))[::direction]:
            has_begun = (t - own) * direction > 0
            if len(rows := np.flatnonzero(has_begun & (near[t] | (state.lost < PATIENCE_FRAMES)))):
                for whole, part in zip(fits, state.step(images[t], rows, tracks[t, rows]), strict=True):
                    whole[t, rows] = part
            if t == last:
                overwrite(kept, state, has_begun)
    fits.deviation[:, start.first.contrast < PLAIN / 2] = 1  # a plain patch fits anywhere
    fits.warp[..., :2] /= zoom
    return fits, kept


def placed(
    fits: TemplateFits, found: TrackArrays, images: np.ndarray, appearance: Appearance, surfaces: Surfaces
) -> tuple[TrackArrays, np.ndarray]:
    """The tracks of flows and patches together, and where the patch :func:`wins`."""
    won = wins(fits, found, appearance, surfaces.plain)
    xy = np.where(won[..., None], fits.warp[..., 2], averaged(fits, found.tracks))
    for t, rows in enumerate((xy != found.tracks).any(-1) & surfaces.line):  # a patch cannot tell its place on a line
        if rows.any():
            xy[t, rows] = slid(images[t], xy[t, rows], found.tracks[t, rows])
    return TrackArrays(xy, found.visible | won, found.confidence), won


def wins(
    fits: TemplateFits, found: TrackArrays, appearance: Appearance, plain: np.ndarray | bool = False
) -> np.ndarray:
    """Where the places of the patches replace those of the tracks, bool [T, N].

    Successive frames in which the two differ are judged together, so a track does not jump back and forth. Of two
    places that fit, the patch knows better which is the twin, unless the point is ``plain`` [N]: then it has slid.
    """
    xy = fits.warp[..., 2]
    same = length(xy - found.tracks) <= SAME_PX
    confirmed = fits.good & (same | ((fits.on_track < GOOD_MISFIT) & np.logical_not(plain)))
    away = ~same & (fits.step < LOOSE_MISFIT)
    run = ndimage.label(away, [[0, 1, 0]] * 3)[0][away] - 1

    def mean(values: np.ndarray) -> np.ndarray:
        return (np.bincount(run, values) / np.bincount(run))[run]

    if away.any():
        t, n = np.nonzero(away)
        gain = mean(appearance.similarity(n, xy[away], t) - appearance.similarity(n, found.tracks[away], t))
        share = mean(fits.misfit[away]) / np.maximum(mean(fits.on_track[away]), 1e-6)
        supported = (share < PLAINLY_SHARE) | (gain > ALIKE_COSINE)
        placed = mean(fits.deviation[away]) < np.where(supported, VAGUE_PX, PLACED_PX)
        confirmed[away] |= placed & (share < np.where(gain < -UNLIKE_COSINE, PLAINLY_SHARE, BETTER_SHARE))
    return confirmed


def averaged(fits: TemplateFits, tracks: np.ndarray) -> np.ndarray:
    """Tracks [T, N, 2], moved half the way to their patches where these hold nearby."""
    xy = fits.warp[..., 2]
    near = (length(xy - tracks) < NEAR_PX) & (fits.step < LOOSE_MISFIT) & (fits.deviation < VAGUE_PX)
    return np.where(near[..., None], (xy + tracks) / 2, tracks)


class TemplateState(NamedTuple):
    """N patches on their way from their queries in one direction of time. The arrays are updated in place."""

    first: Patches  # of the queries
    renewed: Patches
    belongs: np.ndarray  # [N, P], how much each pixel has moved with the point
    zoom: np.ndarray  # px of the frames per px of those from which the patches were cut
    warp: np.ndarray  # [N, 2, 3], including that zoom
    motion: np.ndarray  # [N, 2], px per frame
    spin: np.ndarray  # radians per frame
    begun: np.ndarray  # whether it has left the frame of its query
    away: np.ndarray  # whether it has left the track
    steady: np.ndarray  # whether it has fitted in the last two frames, so its motion is known
    lost: np.ndarray  # for so many frames

    @classmethod
    def start(cls, first: Patches, warp: np.ndarray) -> TemplateState:
        """The patches of some queries, which lie at the warps [N, 2, 3]."""
        count = len(warp)
        return cls(
            first=first,
            renewed=copied(first),
            belongs=np.ones_like(first.core),
            zoom=np.ones(count, np.float32),
            warp=warp.astype(np.float32),
            motion=np.zeros((count, 2), np.float32),
            spin=np.zeros(count, np.float32),
            begun=np.zeros(count, bool),
            away=np.zeros(count, bool),
            steady=np.zeros(count, bool),
            lost=np.zeros(count, int),
        )

    def scaled(self, scaling: Scaling) -> TemplateState:
        """The state in other coordinates."""
        warp, zoom = warps(scaling.of(self.warp[..., 2]), scaling.zoom * self.warp[..., :2]), scaling.zoom * self.zoom
        return self._replace(warp=warp, zoom=zoom, motion=scaling.zoom * self.motion)

    def step(self, image: np.ndarray, rows: np.ndarray, tracked: np.ndarray) -> TemplateFits:
        """Carry some patches into the next frame, where the flows have their points at ``tracked`` [n, 2]."""
        self.warp[rows, :, :2] = turned(self.warp[rows, :, :2], self.spin[rows])
        patches, belongs, shape = self.renewed.of(rows), self.belongs[rows] + 1e-3, self.warp[rows, :, :2]
        core = patches.core * belongs
        patches = patches._replace(weight=patches.weight * belongs**2, core=core / core.sum(1, keepdims=True))
        query = patches._replace(colours=self.first.colours[rows])
        best = align(patches, image, warps(tracked, shape))
        # The shape is wrong if the patch has gone astray.
        unshaped = sample(image, warps(tracked, self.zoom[rows, None, None] * np.eye(2)), RADIUS_PX)
        on_track = np.minimum(query.misfit(best.colours), query.misfit(unshaped))
        self._try_elsewhere(patches, image, rows, tracked, best)
        turn = angle(shape, best.warp[..., :2])
        deformed = np.abs(best.warp[..., :2] - turned(shape, turn)).max((1, 2)) > MAX_DEFORMATION
        deformed |= np.abs(turn) > MAX_TURN_RAD
        holds, goes_on = (best.misfit < LOOSE_MISFIT) & ~deformed, self.lost[rows] == 0
        spin = self.spin[rows] + turn * (holds & (best.misfit < GOOD_MISFIT))
        self.spin[rows], self.begun[rows] = spin * (goes_on & (np.abs(spin) > MIN_SPIN_RAD)), True
        self.warp[rows[~holds], :, 2] += self.motion[rows[~holds]]
        self.lost[rows[~holds]] += 1
        self.steady[rows] = goes_on & holds
        self._learn(image, rows[holds], tracked[holds], Aligned(*(of[holds] for of in best)))
        misfits = best.misfit + deformed, query.misfit(best.colours), on_track
        return TemplateFits(best.warp, *misfits, best.deviation)

    def _try_elsewhere(
        self, patches: Patches, image: np.ndarray, rows: np.ndarray, tracked: np.ndarray, best: Aligned
    ) -> None:
        """Replace in ``best`` what fits better where the patch's own motion leads, or around there.

        Among places that fit equally well, such as the fingers of a hand, the one that continues the motion wins.
        """
        enough = np.where(self.away[rows], STAY_AWAY_SHARE, LEAVE_SHARE) * best.misfit
        expected = warps(self.warp[rows, :, 2] + self.motion[rows], self.warp[rows, :, :2])
        apart = length(expected[..., 2] - best.xy)
        jolted, patient = self.steady[rows] & (apart > JOLT_PX), self.lost[rows] < PATIENCE_FRAMES
        for searches, turn in ((False, 0), (True, 0), (True, TURN_RAD), (True, -TURN_RAD)):
            unclear = (best.misfit > CLEAR_MISFIT) & patient & ((turn == 0) | ~self.begun[rows])
            some = np.flatnonzero(unclear if searches else jolted | (unclear & (apart > SAME_PX / 2)))
            if not len(some):
                continue
            start = warps(expected[some, :, 2], turned(expected[some, :, :2], turn))
            start = search(patches.of(some), image, start, REACH_PX) if searches else start
            other = align(patches, image, start, STIFFNESS, some)
            same = length(other.xy - tracked[some]) < SAME_PX
            better = (other.misfit < best.misfit[some]) & (same | (other.misfit < enough[some]))
            if turn:
                better &= other.misfit < TURNED_SHARE * best.misfit[some]
            if not searches:
                smooth = (length(other.xy - expected[some, :, 2]) < NEAR_PX) & (other.deviation < PLACED_PX)
                twin = other.misfit < np.minimum(best.misfit[some] + TWIN_MISFIT, CLEAR_MISFIT)
                better |= jolted[some] & smooth & twin
            for old, new in zip(best, other, strict=True):
                old[some[better]] = new[better]

    def _learn(self, image: np.ndarray, rows: np.ndarray, tracked: np.ndarray, found: Aligned) -> None:
        """Remember where patches that hold are now, and how they look."""
        steady = self.steady[rows]
        self.motion[rows[steady]] = (found.xy - self.warp[rows, :, 2])[steady]
        self.warp[rows], self.lost[rows] = found.warp, 0
        self.away[rows] = length(found.xy - tracked) > 1.5 * SAME_PX
        self.belongs[rows] += LEARN_SHARE * (found.fits - self.belongs[rows])
        changed = rows[found.misfit > GOOD_MISFIT / 2]  # the others stay as they are, and so cannot drift
        if len(changed):
            new = cut(image, self.warp[changed], RADIUS_PX)
            for old, now in ((self.renewed.colours, new.colours), (self.renewed.changes, new.changes)):
                old[changed] += LEARN_SHARE * (now - old[changed])
