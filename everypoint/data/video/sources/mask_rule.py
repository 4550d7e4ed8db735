"""The rule that tells masks from frames, by the words in their names and by their pixels.

Masks hold a few plain values. That alone does not decide, since a rendered or thresholded video may look the same.
So their name must say that they are masks, or they must accompany frames. Blurred or blank ones need both.
"""

import collections
import os
import re
from collections.abc import Callable, Collection
from pathlib import Path

from everypoint.data.video.sources.image_kinds import DEPTH_WORD
from everypoint.data.video.sources.mask_content import Content, content_of

MASK_WORD = re.compile(r"(?i)(?:mask(?:s|rcnn)?|(?<![a-z])(?:annotations?|mattes?|segs?|segmentations?))(?![a-z])")
_NOT_THE_SUBJECT = re.compile(
    r"(?i)(?<![a-z])(?:static|background|bg|sky|shadow|(?:in)?valid|ignored?|occ(?:lu[a-z]+)?|inv(?:erse|erted)?"
    r"|raft|full|depth|segs?|segmentations?)(?![a-z])"
)
MAX_PATTERNS = 12  # of the names in a folder that are examined one by one


def is_mask(name: str, content: Content, *, accompanies_frames: bool) -> bool:
    """Whether images or a video with this name and content are masks."""
    is_named = bool(MASK_WORD.search(name))
    if content == "labels":
        return is_named or (accompanies_frames and not DEPTH_WORD.search(name))
    return content == "ambiguous" and is_named and accompanies_frames


def marks_the_subject(name: str) -> bool:
    """Whether the name of masks says that they mark what is to be tracked, unlike ``static_masks`` or ``output``."""
    return bool(MASK_WORD.search(name)) and not _NOT_THE_SUBJECT.search(name)


def masks_among(folder: Path, names: Collection[str]) -> dict[str, list[str]]:
    """The images of a folder that are masks of the others, by the pattern of their names, such as ``#_mask.png``."""
    groups = _grouped(names, lambda name: re.sub("[0-9]+", "#", name))
    if len(groups) > MAX_PATTERNS:  # such as hashes
        groups = _grouped(names, lambda name: f"*{''.join(MASK_WORD.findall(name))}*{os.path.splitext(name)[1]}")
    if len(groups) < 2:
        return {}
    contents = {pattern: content_of([folder / name for name in sorted(own)]) for pattern, own in groups.items()}
    has_pictures = "picture" in contents.values()
    masks = {
        pattern: own
        for pattern, own in groups.items()
        if is_mask(pattern, contents[pattern], accompanies_frames=has_pictures)
    }
    return masks if len(masks) < len(groups) else {}


def _grouped(names: Collection[str], pattern_of: Callable[[str], str]) -> dict[str, list[str]]:
    groups = collections.defaultdict(list)
    for name in names:
        groups[pattern_of(name)].append(name)
    return groups
