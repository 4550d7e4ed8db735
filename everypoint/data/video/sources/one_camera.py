"""Tell by their pixels whether images such as ``mouse_007_3`` count the pictures of a second, or several cameras."""

import contextlib
import itertools
import re
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.data.video.paths import bytes_of
from everypoint.errors import InputError

if TYPE_CHECKING:
    import numpy as np

SAMPLED_GROUPS = 4  # pairs of consecutive groups that are compared
THUMBNAIL_PIXELS = 64
MAX_NOISE_RATIO = 1.2  # by which the differences between the frames of a still scene vary
MAX_SEAM_RATIO = 3.0  # of the distance between two groups to the largest one within a group
MIN_CORRELATION = 0.25  # of consecutive frames
_TWO_NUMBERS = re.compile(r"(?P<before>.*?)(?P<group>[0-9]+)[_-][0-9]+(?P<after>[^0-9]*)")


def is_one_camera(files: Sequence[Path]) -> bool:
    """Whether images whose names end in two numbers are the frames of one video, in the given order.

    Images with the same first number form a group. With one camera, an image resembles its successor at least as much
    as its counterpart in the next group, and the step to that group is like any other. With several cameras or
    channels, the counterpart is the closer one.
    """
    groups = _groups_of(files)
    pairs = [(first, second) for first, second in itertools.pairwise(groups) if len(first) == len(second) > 1]
    if not pairs or max(map(len, groups)) > len(groups):  # a few long groups are cameras or parts
        return False
    with contextlib.suppress(InputError):  # the job that reads the images explains that
        sampled = pairs[:: -(-len(pairs) // SAMPLED_GROUPS)]
        within, seam, counterparts = map(sum, zip(*itertools.starmap(_distances, sampled), strict=True))
        is_related = within < (1 - MIN_CORRELATION) * len(sampled)
        is_steady = seam < MAX_SEAM_RATIO * within
        return is_related and max(within, seam) < MAX_NOISE_RATIO * counterparts and is_steady
    return False


def _groups_of(files: Sequence[Path]) -> list[list[Path]]:
    """The runs of images with the same first number; empty unless the names differ only in their last two numbers."""
    matches = {file: match for file in files if (match := _TWO_NUMBERS.fullmatch(file.stem))}
    if len(matches) < len(files) or len({match.group("before", "after") for match in matches.values()}) > 1:
        return []
    return [list(group) for _, group in itertools.groupby(files, lambda file: matches[file]["group"])]


def _distances(first: Sequence[Path], second: Sequence[Path]) -> tuple[float, float, float]:
    """Three distances between images, each one minus their correlation.

    They are the largest between consecutive images of ``first``, that from its last image to ``second[0]``, and that
    from its first image to ``second[0]``.
    """
    images, following = [_thumbnail(file) for file in first], _thumbnail(second[0])
    within = max(1 - float(before @ after) for before, after in itertools.pairwise(images))
    return within, 1 - float(images[-1] @ following), 1 - float(images[0] @ following)


def _thumbnail(file: Path) -> np.ndarray:
    """A small copy of an image as a vector with a mean of 0 and a length of 1. It is 0 for a uniform image."""
    import cv2
    import numpy as np

    from everypoint.data.video.decoding.images import decode_raw

    grey = np.nan_to_num(decode_raw(bytes_of(file), file.name, any_type=True)[..., :3].mean(axis=2, dtype=np.float32))
    small = cv2.resize(grey, (THUMBNAIL_PIXELS, THUMBNAIL_PIXELS), interpolation=cv2.INTER_AREA).ravel().astype(float)
    centred = small - small.mean()
    return centred / np.linalg.norm(centred) if np.ptp(grey) and centred.any() else np.zeros_like(centred)
