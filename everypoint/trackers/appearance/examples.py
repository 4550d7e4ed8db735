"""The frames and positions from which the appearance of points is learned, and random crops of them."""

from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.host.progress import Progress
from everypoint.config.tracking.draft import DraftOptions
from everypoint.geometry import scale_index
from everypoint.trackers.draft.tracker import open_tracker
from everypoint.trackers.track_inputs import TrackInputs

SIDE_PX, MAX_SIDE_PX = 224, 576  # of a square with the area of the frames that the network sees
SPACING_PX = 10.0  # from a label to the nearest other one, below which the frames grow from the first to the second
SPACING_FRAMES, SPACING_POINTS = 5, 1000  # in which that is measured
MAX_ZOOM = 1.5  # of small frames
MAX_FRAMES = 128  # with labels, and as many without, that are kept in memory
GUESSED_FRAMES, REACH_FRAMES = 200, (2, 32)  # that are tracked per point and direction, and from each of its labels
NEAR_FRAMES = 6  # from its label, within which a guess is trusted more
LEAST_TRUST = 2.0  # in a guess; about the loss of a perfect heat map, which is the entropy of its target
CONFIDENT_TRUST, NEAR_TRUST = 2.0, 3.0  # added for a confidence of 1, and right beside the label
CERTAIN = 100.0  # the trust in a label; its negative is that in an unknown position
ABSENT_PX = -1e4  # the position of an occluded point, which is outside every crop
CROP_PX = 96
LABELLED_SHARE, BACKGROUND_SHARE, TURNED_SHARE = 0.4, 1 / 6, 0.3  # of the crops: at a label, anywhere, at any angle
ANGLE_DEGREES, ZOOM, SHEAR, GAIN, OFFSET_LEVELS = 15, 0.1, 0.05, 0.15, 8  # standard deviations of a crop's distortion


class Examples(NamedTuple):
    """Some frames at the network's size, with the index positions of N points: labels, or guesses of ``draft``."""

    frames: np.ndarray  # uint8 [F, h, w, 3]
    xy: np.ndarray  # float32 [F, N, 2]
    trust: np.ndarray  # float32 [F, N], the loss up to which the network believes a position
    occluded: np.ndarray  # bool [F, N], by the labels
    labels: np.ndarray  # int [K, 2], the frame and the point of each label
    known: np.ndarray  # the same of the labels and guesses

    @classmethod
    def of(cls, images: np.ndarray, labels: Corrections) -> Examples:
        """The examples of frames uint8 [T, H, W, 3] with these labels, in index coordinates."""
        size = network_size(images.shape[1:3], labels)
        label_times = labels.places[:, 0].astype(int)
        labelled, times, reach = _chosen_frames(labels, len(images))
        shape = len(times), int(labels.column.max()) + 1
        xy, trust = np.zeros((*shape, 2), np.float32), np.full(shape, -CERTAIN, np.float32)
        frames, is_read = np.empty((len(times), *size, 3), np.uint8), np.zeros(len(times), bool)
        with Progress(len(labelled), "examples", unit="frames") as progress:
            for t in labelled.tolist():  # in the order of time, since a long video is decoded on the way
                rows = np.flatnonzero(np.abs(times - t) <= reach)
                if (is_query := (label_times == t) & labels.visible).any():
                    cells = np.ix_(rows, labels.column[is_query])
                    guess, guess_trust = _guesses(images, labels.places[is_query], times[rows])
                    xy[cells] = np.where((guess_trust > trust[cells])[..., None], guess, xy[cells])
                    trust[cells] = np.maximum(trust[cells], guess_trust)
                for row in rows[~is_read[rows]]:
                    frames[row] = resized(images[int(times[row])], size)
                is_read[rows] = True
                progress.advance()
        occluded = np.zeros(shape, bool)
        is_occlusion = ~labels.visible & np.isin(label_times, times)
        occluded[np.searchsorted(times, label_times[is_occlusion]), labels.column[is_occlusion]] = True
        for row, n in np.argwhere(occluded & (trust < 0)):  # crops must show where the point would be expected
            nearest_known = np.where(trust[:, n] > 0, np.abs(times - times[row]), np.inf).argmin()
            xy[row, n] = xy[nearest_known, n]
        trust[occluded] = CERTAIN
        xy = scale_index(xy, images.shape[1:3], size).astype(np.float32)
        return cls(frames, xy, trust, occluded, np.argwhere(trust == CERTAIN), np.argwhere(trust > 0))

    def crop(self, random: np.random.Generator) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """A randomly turned, zoomed and lit crop, float32 [CROP_PX, CROP_PX, 3], with its positions and their trust."""
        t, n = random.choice(self.labels if random.random() < LABELLED_SHARE else self.known)
        centre = self.xy[t, n] + random.uniform(-0.4, 0.4, 2) * CROP_PX
        if random.random() < BACKGROUND_SHARE:
            centre = random.random(2) * self.frames.shape[2:0:-1]
        angle = random.uniform(-180, 180) if random.random() < TURNED_SHARE else random.normal(0, ANGLE_DEGREES)
        warp = cv2.getRotationMatrix2D((0, 0), angle, np.exp(random.normal(0, ZOOM)))
        warp[:, :2] = warp[:, :2] + random.normal(0, SHEAR, (2, 2))
        warp[:, 2] = CROP_PX / 2 - warp[:, :2] @ centre
        crop = cv2.warpAffine(self.frames[t], warp, (CROP_PX, CROP_PX), borderMode=cv2.BORDER_REPLICATE)
        lit = crop * np.float32(np.exp(random.normal(0, GAIN))) + np.float32(random.normal(0, OFFSET_LEVELS))
        xy = np.where(self.occluded[t, :, None], ABSENT_PX, self.xy[t] @ warp[:, :2].T + warp[:, 2])
        return lit, xy.astype(np.float32), self.trust[t]


def _chosen_frames(labels: Corrections, frame_count: int) -> tuple[np.ndarray, np.ndarray, int]:
    """Choose the frames to learn from.

    Returns the labelled ones, the same together with a sample of unlabelled ones nearby, and the reach of that sample
    in frames. Each point keeps a frame with a visible label, however many frames are labelled.
    """
    times = labels.places[:, 0].astype(int)
    labelled = _evenly(np.unique(times))
    covered_points = labels.column[labels.visible & np.isin(times, labelled)]
    is_missed = labels.visible & ~np.isin(labels.column, covered_points)
    one_per_point = np.unique(labels.column[is_missed], return_index=True)[1]
    labelled = np.union1d(labelled, times[is_missed][one_per_point])
    labels_per_point = np.isin(times, labelled).sum() / (labels.column.max() + 1)
    reach = int(np.clip(GUESSED_FRAMES / labels_per_point, *REACH_FRAMES))
    in_reach = np.unique((labelled[:, None] + np.arange(-reach, reach + 1)).clip(0, frame_count - 1))
    return labelled, np.union1d(labelled, _evenly(np.setdiff1d(in_reach, labelled))), reach


def _guesses(images: np.ndarray, queries: np.ndarray, times: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Track the labels [n, 3] of one frame with ``draft``. Returns their positions and trust in the ``times``."""
    first, last = int(times[0]), int(times[-1])
    follow = open_tracker(DraftOptions(), TrackInputs(images[first : last + 1]))
    found = follow(queries - np.array([first, 0, 0], np.float32))
    xy, visible, confidence = (of[times - first] for of in found[:3])
    away = np.abs(times - queries[0, 0])[:, None]
    trust = LEAST_TRUST + CONFIDENT_TRUST * confidence + NEAR_TRUST * np.exp(-away / NEAR_FRAMES)
    return xy, np.where(away == 0, CERTAIN, np.where(visible, trust, -CERTAIN))


def network_size(size: tuple[int, ...], labels: Corrections) -> tuple[int, int]:
    """The size (h, w) at which the network sees frames of ``size``. Small animals with many points need more."""
    places, side = labels.places[labels.visible], (size[0] * size[1]) ** 0.5
    times, counts = np.unique(places[:, 0], return_counts=True)
    nearest = []
    for t in times[np.argsort(-counts, kind="stable")[:SPACING_FRAMES]]:
        xy = places[places[:, 0] == t, 1:][:SPACING_POINTS]
        apart = np.linalg.norm(xy[:, None] - xy, axis=-1)
        nearest += np.where(apart > 0, apart, side).min(1).tolist()
    spacing = float(np.quantile(nearest, 0.75))  # not the median, since a face has many points close together
    scale = min(max(SIDE_PX / side, SPACING_PX / spacing), MAX_SIDE_PX / side, MAX_ZOOM)
    height, width = (16 * max(2, round(scale * of / 16)) for of in size)
    return height, width


def resized(image: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """An image uint8 [H, W, 3] at ``size`` (h, w)."""
    return cv2.resize(image, size[::-1], interpolation=cv2.INTER_AREA if size[0] < len(image) else cv2.INTER_CUBIC)


def _evenly(times: np.ndarray) -> np.ndarray:
    """Up to ``MAX_FRAMES`` of these frame numbers, at even steps."""
    return times[np.linspace(0, len(times) - 1, min(len(times), MAX_FRAMES)).round().astype(int)]
