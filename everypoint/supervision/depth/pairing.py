"""Which files of a folder are the depth, and which of them belongs to each frame in use."""

import collections
import contextlib
import logging
import re
from collections.abc import Collection, Sequence
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.paths import in_order, is_special, listed, places_of, shown
from everypoint.data.video.sidecars import used_frames
from everypoint.data.video.sources.image_kinds import DEPTH_WORD, kind_of
from everypoint.errors import ArtifactError, InputError, some
from everypoint.supervision.depth.formats import DISPARITY, NOT_DEPTH, NUMBERS, SUFFIXES, open_maps

logger = logging.getLogger(__name__)

SAME_MOMENT_FRAMES = 0.6  # a depth camera's map is at most so many frame intervals away from its frame
MAX_DROPPED_FRAMES = 3.0  # up to this distance, a neighbouring map replaces one that the camera has dropped
_NUMBER = re.compile(r"[0-9]+(?:[.,][0-9]+)?")
_TIME_STAMP = re.compile(r"(?<![0-9.])[1-9][0-9]{8,}(?:\.[0-9]+)?")  # Unix time in any unit


def depth_series(
    folder: Path, meta: VideoMeta, names: FrameNames, frames: Collection[Path], *, inverse: bool
) -> tuple[str, list[Path]]:
    """The pattern of the depth files' names, such as ``frame_#.npy``, and these files in order.

    A folder may also contain the video's ``frames``, previews, confidence maps and cameras. Raises :class:`InputError`
    if it has no depth, or two series that are equally likely.
    """
    items = [item for item in listed(folder) if not item.name.startswith(".")]
    files = [item.name for item in items if not item.is_dir() and not is_special(item)]
    series = collections.defaultdict(list)
    for name in files:
        if Path(name).suffix.lower() in SUFFIXES and folder / name not in frames:
            series[_pattern(folder / name, meta, names)].append(name)
    what = f"{shown(folder)} cannot be used as depth"
    if not series:
        content = shown(some(sorted(item.name for item in items), 3)) or "nothing"
        raise InputError(what, f"it has no {', '.join(SUFFIXES)} of depth; it contains {content}")
    ranks = {pattern: _rank(pattern, folder / own[0], len(own), inverse=inverse) for pattern, own in series.items()}
    best, *others = sorted(series, key=lambda pattern: (ranks[pattern], pattern))
    if others and ranks[others[0]] == ranks[best]:
        why = (
            f"it has {len(series[best])} files like {shown(best)} and {len(series[others[0]])} like {shown(others[0])}"
        )
        raise InputError(what, why, "keep only this video's depth in the folder, or name its one file")
    rivals = [pattern for pattern in others if ranks[pattern][:3] == ranks[best][:3]]
    if rivals and "*" not in best:
        unread = some([min(series[pattern]) for pattern in rivals], 3)
        message = "%s: depth is read from files like %s, and not from those like %s"
        logger.warning(message, meta.name, shown(folder / min(series[best])), shown(unread))
    return best, [folder / name for name in in_order(series[best])]


def _pattern(file: Path, meta: VideoMeta, names: FrameNames) -> str:
    """What the names of a series share: ``#`` replaces the name of a frame and numbers, ``*`` that of the video."""
    frame, numbered, like_frames = names.stem_in(file.stem), _NUMBER.sub("#", file.stem), _NUMBER.sub("#", names[0])
    of_video = re.sub(rf"^{re.escape(meta.name)}(?=[ _.-]|$)", "*", file.stem)
    if of_video != file.stem and not _NUMBER.search(of_video) and _is_stack(file):  # 01.npy may be all of 01.mp4
        pattern = of_video
    elif frame:
        pattern = "#" + _NUMBER.sub("#", file.stem.removeprefix(frame))
    elif "#" in like_frames and numbered.startswith(like_frames):  # a surplus file belongs to the same series
        pattern = "#" + numbered.removeprefix(like_frames)
    else:
        pattern = _NUMBER.sub("#", of_video)
    return pattern + file.suffix.lower()


def _is_stack(file: Path) -> bool:
    """Whether a file contains several maps."""
    with contextlib.suppress(InputError, ArtifactError), open_maps(file) as maps:
        return maps.length > 1
    return False


def _rank(pattern: str, first: Path, count: int, *, inverse: bool) -> tuple[bool, ...]:
    """The sort key of a series: the likeliest and most precise depth comes first.

    Each item is a penalty, and the most serious comes first. Any of the first three means that the series is probably
    not depth. A ``*`` in the pattern stands for the video's name.
    """
    kind = "deep" if first.suffix.lower() in NUMBERS else kind_of(first)  # deep: one channel of more than 8 bits
    named = bool(DEPTH_WORD.search(pattern))
    may_be_stack = kind == "deep" and (named or "*" in pattern)  # one file may contain the depth of the whole video
    stray = count == 1 and not may_be_stack
    return (
        bool(NOT_DEPTH.search(pattern)),
        stray,
        kind == "colour",
        kind == "grey",
        bool(DISPARITY.search(pattern)) != inverse,
        not named,
        "*" not in pattern,
        first.suffix.lower() not in NUMBERS,
    )


def files_of_frames(files: Sequence[Path], meta: VideoMeta, names: FrameNames) -> list[Path]:
    """The file of each frame in use, by the rules for masks, or by time stamps in the names of both.

    Raises :class:`InputError` that names a frame without a file, or a file without a frame.
    """
    used, folder = used_frames(meta).tolist(), shown(files[0].parent)
    if by_time := _nearest_in_time(files, meta, names):
        return by_time
    count = _source_frames(meta, names)
    try:
        found, surplus = names.of_files(files)
    except InputError as error:
        raise InputError(f"{folder} cannot be used as depth", error.what, "keep one file per frame") from None
    surplus += [file for t, file in found.items() if count and t >= count]
    missing = [t for t in used if t not in found]
    stems = [file.stem for file in files]
    named, skipped = any(map(names.stem_in, stems)), places_of(stems)[1]
    from_one = not named and min(found, default=0) == 1 and list(found) != used  # or the first file is missing
    if not (missing or surplus or from_one):
        _warn_of_other_rate(f"{folder} has {len(files)} files", len(files), meta, count)
        return [found[t] for t in used]
    if not named and len(files) in (count, meta.frames) and not skipped:
        return [files[index] for index in maps_of_frames(folder, len(files), meta, names)]
    reasons = ["they are numbered from 1"] if from_one else []
    if surplus:
        reasons.append(f"{shown(some([file.name for file in surplus], 3))} cannot be matched to a frame")
    if missing and not from_one:
        reasons.append(f"it lacks the depth of frame {shown(some([names[t] for t in missing], 3))}")
    elif skipped:
        reasons.append(f"their numbers skip {skipped}")
    what = f"{folder} has {len(files)} depth files for the {count or meta.frames} frames of {meta.name}"
    raise InputError(what, ", and ".join(reasons), "save one file per frame, with the name or the number of its frame")


def maps_of_frames(name: str, length: int, meta: VideoMeta, names: FrameNames) -> list[int]:
    """The index of each frame in use among maps without names, which cover the source or exactly the frames in use.

    Raises :class:`InputError` for another number of maps.
    """
    used, count = used_frames(meta).tolist(), _source_frames(meta, names)
    if length == count or (not count and length > used[-1]):
        _warn_of_other_rate(f"{name} has {length} maps", length, meta, count)
        return used
    if length == meta.frames:
        message = "%s has %d maps, which are taken for the frames in use: %d to %d of %s, in steps of %d"
        logger.warning(message, name, length, used[0], used[-1], meta.name, meta.stride)
        return list(range(length))
    why = f"{meta.name} has {count or f'more than {used[-1]}'} frames, of which {meta.frames} are in use"
    cure = "compute the depth of every frame at the video's own rate, or set frames.stride and max_frames to match"
    raise InputError(f"{name} has {length} depth map{'s' * (length != 1)}", why, cure)


def _source_frames(meta: VideoMeta, names: FrameNames) -> int:
    """The number of frames in the source; 0 if it is unknown. A header may claim fewer than were decoded."""
    return names.count and max(names.count, int(used_frames(meta)[-1]) + 1)


def _warn_of_other_rate(what: str, length: int, meta: VideoMeta, count: int) -> None:
    """Warn if the maps cover the frames in use, but are not as many as the frames of the source."""
    last = int(used_frames(meta)[-1])
    if length != count if count else length > last + meta.stride:
        frames = f"{count} frames" if count else f"frames up to number {last} in use"
        message = "%s, and %s has %s; they are paired by number from 0, which is wrong if their rates differ"
        logger.warning(message, what, meta.name, frames)


def _nearest_in_time(files: Sequence[Path], meta: VideoMeta, names: FrameNames) -> list[Path]:
    """The nearest file of each frame in use, if both are named after the times of one clock; else an empty list.

    The two sensors of an RGB-D camera run independently, as in TUM RGB-D and RealSense's recordings.
    """
    if not _TIME_STAMP.search(names[0]):
        return []
    times, frames = _times([file.stem for file in files]), _times([names[t] for t in range(names.count)])
    if len(frames) < 2 or not len(times) or times.min() > frames.max() or times.max() < frames.min():
        return []
    used, order = used_frames(meta), np.argsort(times)
    nearest = order[np.searchsorted((times[order][1:] + times[order][:-1]) / 2, frames[used])]
    intervals = abs(times[nearest] - frames[used]) / np.median(np.diff(frames))
    if lacking := [names[t] for t in used[intervals > MAX_DROPPED_FRAMES]]:
        why = f"it lacks the depth of frame {shown(some(lacking, 3))}"
        cure = "choose other frames with frames.start and max_frames"
        raise InputError(f"{shown(files[0].parent)} does not cover the times of {meta.name}", why, cure)
    if dropped := [names[t] for t in used[intervals > SAME_MOMENT_FRAMES]]:
        logger.warning(
            "%s: the depth of %s is missing; the nearest in time is used", meta.name, shown(some(dropped, 3))
        )
    return [files[index] for index in nearest]


def _times(stems: Sequence[str]) -> np.ndarray:
    """The last time stamp in each name; none unless all have one, and these differ."""
    times = np.array([float(found[-1]) for stem in stems if (found := _TIME_STAMP.findall(stem))])
    return times if len(np.unique(times)) == len(stems) else times[:0]
