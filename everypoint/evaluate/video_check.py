"""Test whether tracks from a file have been read correctly, by comparing them with a cheap flow of the video.

If they contradict the flow, the common mistakes are tried, so that the message can name the cause.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.correspondences.flow.agreement import MIN_AGREEING_SHARE, Agreement, FlowReference
from everypoint.data.video.sidecars import used_frames
from everypoint.errors import InputError
from everypoint.geometry import raster_to_index, scale_raster

# Ground truth has few points. A few steps are enough if one reading fails and another one clearly succeeds.
MIN_STEPS, MIN_SHARE_OF_CAUSE = 8, 0.75
MAX_SHARE_OF_OTHER_VIDEO = 0.3  # right labels of fast limbs can agree in only half of their steps
MIN_LEAD = 1.1  # factor by which a later, less likely alternative must be better


class Alternative(NamedTuple):
    """Another reading of a file, with the mistake that it stands for."""

    xy: np.ndarray  # [T, N, 2], index coordinates of the working frames in use
    visible: np.ndarray  # bool [T, N]
    cause: str
    cure: str


def is_suspicious(agreement: Agreement) -> bool:
    """Whether most steps disagree with the flow, even if they are too few to prove the tracks wrong."""
    return agreement.steps >= MIN_STEPS and agreement.share < MIN_AGREEING_SHARE


def likely_cause(flow: FlowReference, alternatives: Iterable[Alternative]) -> tuple[str, str] | None:
    """The cause and cure of the alternative that follows the flow best; None if none follows it.

    Its merit is the number of agreeing steps, reduced if they are faster or slower than the flow.
    """
    best, needed = None, 0.0
    for alternative in alternatives:
        agreement = flow.compare(alternative.xy, alternative.visible)
        if agreement.share < MIN_SHARE_OF_CAUSE or agreement.agreeing < MIN_STEPS:
            continue
        slower, faster = sorted((agreement.track_motion, agreement.flow_motion))
        if (merit := agreement.agreeing * slower / faster) > needed:
            best, needed = (alternative.cause, alternative.cure), MIN_LEAD * merit
    return best


def at_video_rate(length: int, meta: VideoMeta, source_frames: int) -> np.ndarray:
    """The rows of the frames in use, int [T], if a file's ``length`` rows span the video at another rate."""
    return np.rint(used_frames(meta) * length / source_frames).astype(int).clip(0, length - 1)


def check_annotations_follow(
    name: str, points: np.ndarray, occluded: np.ndarray, flow: FlowReference, meta: VideoMeta, source_frames: int
) -> None:
    """Raise :class:`InputError` if annotations [N, T, ...] of all frames contradict the flow."""
    shares, visible, used = points.swapaxes(0, 1), ~occluded.T, used_frames(meta)

    def placed(xy: np.ndarray) -> np.ndarray:
        return raster_to_index(scale_raster(xy, (1, 1), meta.size))

    def alternatives() -> Iterator[Alternative]:
        if source_frames and len(shares) != source_frames:
            rows = at_video_rate(len(shares), meta, source_frames)
            cause = f"it has {len(shares)} frames and the whole video {source_frames}, so its rate seems to differ"
            yield Alternative(placed(shares[rows]), visible[rows], cause, "keep one annotation per frame of the video")
        yield Alternative(placed(shares[used, :, ::-1]), visible[used], "x and y seem to be swapped", "save (x, y)")
        if shares.shape[1] == len(shares):
            xy, cause = placed(points[used]), "it seems to have the frames first"
            yield Alternative(xy, ~occluded[used], cause, "save points as [N, T, 2] and occluded as [N, T]")
        cause, cure = "its occlusion seems to be inverted", "occluded must be true where a point cannot be seen"
        yield Alternative(placed(shares[used]), ~visible[used], cause, cure)

    agreement = flow.compare(placed(shares[used]), visible[used])
    if is_suspicious(agreement) and (found := likely_cause(flow, alternatives())):
        raise InputError(f"{name} does not follow its video", *found)
    if agreement.contradicted and agreement.share < MAX_SHARE_OF_OTHER_VIDEO:
        cure = "if it does belong to this video, add an array verified=True to it"
        raise InputError(f"{name} does not follow its video", f"only {agreement.describe()}", cure)
