"""Tell by their pixels whether images hold labels or pictures. Planning stays quick, since imports wait for a file."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from everypoint.data.video.sources.image_kinds import classify_image

if TYPE_CHECKING:
    import numpy as np
    from PIL.Image import Image

# labels: a few plain colours or small ids.
# ambiguous: blank, blurred or compressed labels, or numbers that may be depths. Only a name can tell.
Content = Literal["labels", "ambiguous", "picture", "unknown"]

SAMPLE_PX = 256  # the longer side at which an image is examined
MIN_FLAT_SHARE = 0.7  # of the pixels that equal their neighbours
SMOOTH_LEVELS, MIN_SMOOTH_SHARE = 6, 0.85  # the same with a tolerance
MIN_WHITE_SHARE = 0.8  # of the pixels that are not black, in a compressed black-and-white mask


def content_of(files: Sequence[Path]) -> Content:
    """What a sequence of images shows, judged by its first, middle and last one."""
    return _summary(map(_content_of_file, [files[k] for k in (0, len(files) // 2, -1)] if files else []))


def content_of_frames(frames: Iterable[np.ndarray]) -> Content:
    """What some frames uint8 [H, W, 3] of a video show."""
    return _summary(map(_content_of_pixels, frames))


def _summary(contents: Iterable[Content]) -> Content:
    found: Content = "unknown"
    for content in contents:
        if content in ("picture", "unknown"):  # the other files need not be read
            return content
        found = "labels" if found == "labels" else content
    return found


def _content_of_file(path: Path) -> Content:
    return classify_image(path, _content_of_image) or "unknown"


def _content_of_image(image: Image) -> Content:
    import numpy as np

    has_numbers = image.mode.startswith(("I", "F"))
    return _content_of_pixels(np.asarray(image if has_numbers else image.convert("RGB")))


def _content_of_pixels(image: np.ndarray) -> Content:
    """The content of colours uint8 [H, W, 3], or of numbers [H, W] with more than 8 bits."""
    import numpy as np

    from everypoint.data.video.mask_colours import is_blended, packed

    step = -(-max(image.shape[:2]) // SAMPLE_PX)
    pixels = image[::step, ::step]
    if pixels.ndim == 2:
        return "ambiguous" if _flat_share(np.nan_to_num(pixels), 0) >= MIN_FLAT_SHARE else "picture"
    colours = packed(pixels)
    if _flat_share(colours, 0) >= MIN_FLAT_SHARE and not is_blended(colours):
        is_blank = not np.ptp(colours)
        return "ambiguous" if is_blank or _has_shades_of_grey(pixels) else "labels"
    if _flat_share(pixels.max(axis=2), SMOOTH_LEVELS) < MIN_SMOOTH_SHARE:
        return "picture"
    return "labels" if _is_nearly_black_and_white(pixels) else "ambiguous"


def _has_shades_of_grey(pixels: np.ndarray) -> bool:
    """Whether colours uint8 [H, W, 3] include a grey that is neither a small id nor white."""
    from everypoint.data.video.mask_colours import BLEND

    darkest, brightest = pixels.min(axis=2), pixels.max(axis=2)
    return bool(((darkest == brightest) & (darkest >= BLEND) & (darkest < 255)).any())


def _is_nearly_black_and_white(pixels: np.ndarray) -> bool:
    """Whether colours uint8 [H, W, 3] look like a black-and-white mask after lossy compression."""
    from everypoint.data.video.mask_colours import NOISE

    is_black, is_white = pixels.max(axis=2) <= NOISE, pixels.min(axis=2) >= 255 - NOISE
    return bool(is_black.any() and is_white.any() and is_white[~is_black].mean() >= MIN_WHITE_SHARE)


def _flat_share(values: np.ndarray, tolerance: int) -> float:
    """The share of the pixels that differ from their left and upper neighbours by no more than ``tolerance``."""
    import numpy as np

    across, down = (np.abs(np.diff(values.astype(float), axis=axis)) <= tolerance for axis in (1, 0))
    return float(np.mean(across[1:] & down[:, 1:])) if min(values.shape) > 1 else 0.0
