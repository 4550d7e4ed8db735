"""Decides for all kinds of containers which members become clips, which fail, and which are left out with a notice."""

import collections
import fnmatch
from collections.abc import Iterator, Sequence

from everypoint.config.sources import ContainerOptions
from everypoint.data.video.sources.archives.base import Member
from everypoint.data.video.sources.image_kinds import DEPTH_WORD
from everypoint.data.video.sources.notices import Notice
from everypoint.errors import InputError, nearest, shown


def account_for(members: Sequence[Member], options: ContainerOptions) -> Iterator[Member | Notice]:
    """Yield each member or the notice of why it is left out, unless the user has chosen other cameras.

    One with unusable frames fails if other episodes of its camera are tracked, so that the data set records the gap.
    """
    named = options.cameras or ()  # a camera that the user names fails with its cause, even if it is never usable
    eligible = [member for member in members if not member.unusable or member.camera in named]
    cameras, tracked = _chosen_cameras(eligible, options), []
    for member in members:
        if member.camera is None or member.camera in cameras:
            if member.unusable:
                problem = f"{shown(member.full_stem)} cannot be tracked: {member.unusable}"
                tracked.append(member._replace(listing=member.listing._replace(problem=problem)))
            else:
                tracked.append(member)
        elif options.cameras is None and (member.is_depth or DEPTH_WORD.search(member.camera)):
            yield Notice("Depth is not tracked", member.camera)
        elif member.unusable and any(_matches(member.camera, pattern) for pattern in options.cameras or "*"):
            yield Notice(f"Left out, because {member.unusable}", member.full_stem)
    yield from tracked
    yield from _missing_cameras([member for member in tracked if member.kind in ("hdf5", "tar")])
    yield from _repeated_numbers([member for member in tracked if member.kind == "hdf5"])


def _matches(camera: str, pattern: str) -> bool:
    return fnmatch.fnmatchcase(f".{camera}", f"*.{pattern}")


def _chosen_cameras(members: list[Member], options: ContainerOptions) -> set[str]:
    """The cameras to track. One that is only called depth can still be chosen by name."""
    is_depth = {camera: member.is_depth for member in members if (camera := member.camera) is not None}
    colour = [camera for camera in is_depth if not is_depth[camera]]
    if options.cameras is None or not is_depth:
        return {camera for camera in colour if not DEPTH_WORD.search(camera)}
    chosen = set()
    for pattern in options.cameras:
        named = {camera for camera in colour if _matches(camera, pattern)}
        named = {camera for camera in named if DEPTH_WORD.search(pattern) or not DEPTH_WORD.search(camera)}
        if not named:
            raise InputError(f"there is no colour camera {pattern!r}", cure=shown(nearest(pattern, colour)))
        chosen |= named
    return chosen


def _missing_cameras(members: list[Member]) -> Iterator[Notice]:
    """Notices of the episodes that lack a camera which at least half of those in their folder have."""
    folders: dict[tuple[str, ...], dict[str, set[str]]] = collections.defaultdict(dict)
    for member in members:
        if (camera := member.camera) and member.stem.endswith(camera):
            episode = member.full_stem[: -len(camera) - 1]
            folders[member.folders].setdefault(episode, set()).add(camera)
    for episodes in folders.values():
        counts = collections.Counter(camera for cameras in episodes.values() for camera in cameras)
        for camera in sorted(camera for camera, count in counts.items() if 2 * count >= len(episodes)):
            reason = f"These episodes lack the camera {camera}"
            yield from (Notice(reason, episode) for episode, cameras in episodes.items() if camera not in cameras)


def _repeated_numbers(members: list[Member]) -> Iterator[Notice]:
    """Notices of HDF5's episodes whose names give the same number: in one file, or in a folder with one file each."""
    seen = set()
    for member in members:
        if (number := member.listing.columns.get("episode")) is not None:
            key = member.path if member.key.startswith("data/") else member.folders, number, member.camera
            if key in seen:
                yield Notice("These episodes have the same number as an earlier one", member.full_stem)
            seen.add(key)
