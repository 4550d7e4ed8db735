"""Tell depth images from frames, by the words in their names and by their pixels."""

import contextlib
import functools
import re
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Literal, cast

from everypoint.data.video.decoding.image_header import DAMAGED

if TYPE_CHECKING:
    from PIL.Image import Image

Kind = Literal["colour", "grey", "deep", "unknown"]  # deep: one channel of more than 8 bits

DEPTH_WORD = re.compile(r"(?<![a-z])(?:raw|inv)?(?:depth(?:map)?s?|disp(?:s|arity|arities)?)(?![a-z])", re.IGNORECASE)
_CAMERA = re.compile(r"thermal|infra|(?<![a-z])(?:[nt]?ir|lwir|raw|mono|gr[ae]y|ch?[0-9]+)(?![a-z])", re.IGNORECASE)
GREY_LEVELS = 4  # difference between the channels of a grey picture that compression explains
THUMBNAIL_PIXELS = 64


def classify_image[Class](path: Path, classify: Callable[[Image], Class]) -> Class | None:
    """What a function finds in an image file, cached until the file changes; None if it cannot be read."""
    try:
        status = path.stat()
    except OSError:
        return None
    if not path.is_file():
        return None
    return cast(Class | None, _classified(path.absolute(), classify, status.st_mtime_ns, status.st_size))


@functools.lru_cache(maxsize=4096)  # a folder is listed many times
def _classified(path: Path, classify: Callable[[Image], object], *_stamp: int) -> object:
    from PIL import Image

    with contextlib.suppress(*DAMAGED, Image.DecompressionBombError), Image.open(path) as image:
        return classify(image)
    return None


def kind_of(path: Path) -> Kind:
    """What the pixels of an image are. A picture with three equal channels is grey."""
    return classify_image(path, _kind_of) or "unknown"


def _kind_of(image: Image) -> Kind:
    import numpy as np
    from PIL.Image import Resampling

    if image.mode.startswith(("I", "F")):
        return "deep"
    if image.mode in ("1", "L", "LA"):
        return "grey"
    image.thumbnail((THUMBNAIL_PIXELS, THUMBNAIL_PIXELS), Resampling.NEAREST)
    return "colour" if np.ptp(np.asarray(image.convert("RGB")), axis=2).max() > GREY_LEVELS else "grey"


def is_depth_of(image: Path, frame: Path) -> bool:
    """Whether an image with the same name as a frame, in another format, is its depth and not a better copy.

    That is a grey image beside a colour one, or one with more than 8 bits beside any 8-bit picture. But a TIFF of
    integers is the original that a microscope or a thermal camera saves beside its preview.
    """
    if _is_tiff_of_integers(image):
        return False
    return (kind_of(image), kind_of(frame)) in (("deep", "colour"), ("deep", "grey"), ("grey", "colour"))


def _is_tiff_of_integers(path: Path) -> bool:
    from PIL import Image

    if path.suffix.lower() not in (".tif", ".tiff") or kind_of(path) == "unknown":
        return False
    with Image.open(path) as image:
        return image.mode != "F"


def may_be_depth(name: str) -> bool:
    """Whether 16-bit images of this name may be depth. Those of thermal and infrared cameras are videos."""
    return not _CAMERA.search(name)
