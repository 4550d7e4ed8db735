"""The subject of a video: what the user's masks mark, or else what moves against the camera."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.matches import Matches, coordinate_scale
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.dis import DisSession
from everypoint.geometry import length, small_size

SIDE_PX = 256  # the longer side of the masks; the lengths below are in their pixels
GAPS_FRAMES = 1, 4, 16  # a longer one shows slow motion, and is tried only while little has moved
LITTLE = 0.01  # share of a frame
CAMERA_STRIDE_PX = 8  # between the flow vectors that determine the camera's motion
MIN_MOTION_PX = 0.5
NOISE_FACTOR = 4.0  # times the median distance from the camera's motion, which parallax and wrong flows raise

type Masks = Callable[[int], np.ndarray | None]  # the mask [h, w] of a frame, of any size; None if it has none


class Subject(NamedTuple):
    """Where the subject is in each frame."""

    masks: np.ndarray  # bool [T, h, w], whose cells tile the frame
    is_marked: bool = False  # whether the user's masks show it in some frames

    def contains(self, frame: np.ndarray | int, xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Whether points [..., 2] lie on it, as bool [...]. They are index coordinates in frames of ``size`` (H, W)."""
        _, rows, columns = self.masks.shape
        cells = np.array([columns, rows])
        cell = ((xy + 0.5) * (cells / size[::-1])).astype(np.intp).clip(0, cells - 1)
        return self.masks[frame, cell[..., 1], cell[..., 0]]

    def of_matches(self, matches: Matches, stride: int = 1) -> np.ndarray:
        """Whether the matches start on it: one bool for every ``stride``-th match of each pair."""
        units_per_px = np.float32(coordinate_scale(matches.size))
        starts = np.split(matches.fixed_i, matches.offsets[1:-1])
        by_pair = zip(matches.pairs[:, 0], starts, strict=True)
        return np.concatenate([self.contains(i, xy[::stride] / units_per_px, matches.size) for i, xy in by_pair])

    def of_tracks(self, tracks: LongTracks) -> np.ndarray:
        """Whether the points of long tracks lie on it, bool [N, L]."""
        return self.contains(tracks.first[:, None] + np.arange(tracks.span), tracks.xy, tracks.size)


def find_subject(frames: np.ndarray, cuts: Sequence[int] = (), mask_of: Masks = lambda _: None) -> Subject:
    """The subject of frames uint8 [T, H, W, 3]. In a frame whose mask is missing or empty, it is what moves.

    ``cuts`` are the first frames of new shots.
    """
    size = small_size(frames.shape[1:3], SIDE_PX)
    masks = np.zeros((len(frames), *size), bool)
    for t in range(len(frames)):
        if (given := mask_of(t)) is not None:
            masks[t] = _resized((given > 0).astype(np.float32), size) > 0  # so that a thin thing is kept
    is_marked = masks.any((1, 2))
    if not is_marked.all():
        session = DisSession(np.stack([_resized(frame, size) for frame in frames]), Dis(quality="lean"))
        shots = np.searchsorted(cuts, np.arange(len(frames)), "right")
        for t in np.flatnonzero(~is_marked).tolist():
            _mark_motion(masks[t], session, t, np.flatnonzero(shots == shots[t]))
    return Subject(masks, bool(is_marked.any()))


def _resized(image: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    return cv2.resize(np.ascontiguousarray(image), size[::-1], interpolation=cv2.INTER_AREA)


def _mark_motion(mask: np.ndarray, session: DisSession, t: int, shot: np.ndarray) -> None:
    """Set the ``mask`` of frame t where it moves against the camera, towards other frames of its ``shot``.

    The flows both to an earlier and to a later frame must show that, because one alone includes the background that
    the subject covers in that frame. Near the ends of a shot, one flow decides.
    """
    for gap in GAPS_FRAMES:
        others = [other for other in (t - gap, t + gap) if other in shot]
        if not others or mask.mean() > LITTLE:
            return
        mask |= np.all([_moves_against_camera(flow) for flow in session.flows(t, others)], axis=0)


def _moves_against_camera(flow: np.ndarray) -> np.ndarray:
    """Where [h, w] a flow [h, w, 2] differs from the homography that most of it follows."""
    rows, columns = np.indices(flow.shape[:2], np.float32)
    points = np.dstack([columns, rows])
    sample = np.s_[::CAMERA_STRIDE_PX, ::CAMERA_STRIDE_PX]
    here, there = (of[sample].reshape(-1, 2) for of in (points, points + flow))
    camera = cv2.findHomography(here, there, cv2.LMEDS)[0] if len(here) >= 4 else None
    if camera is None:
        return np.zeros(flow.shape[:2], bool)
    distance = length(cv2.perspectiveTransform(points, camera) - points - flow)
    return np.asarray(distance > max(MIN_MOTION_PX, NOISE_FACTOR * np.median(distance[sample])))
