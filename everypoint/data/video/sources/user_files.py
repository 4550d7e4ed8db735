"""Where the user's own depth, tracks or arrays of a video are."""

import os
from pathlib import Path

from everypoint.data.video.sources.discover import Entry

OWN_DEPTH = "raw_depth/depth"  # in a video's folder, where OmniTrackFast writes it


def user_file(name: str, video: str, entry: Entry | None, *, depth: bool) -> Path | None:
    """The file or folder ``name``, in which ``{video}`` stands for the video's name.

    Without a name it is the video's own folder for ``depth``, and else the ``NAME.tracks.npz`` beside the video.
    None if the video has no such place.
    """
    if name:
        return Path(os.path.expanduser(name.replace("{video}", video)))
    if entry is None or entry.kind not in ("video", "images"):
        return None
    folder = None
    if entry.kind == "images":  # the folder that contains ``color``, or the images themselves
        nested = entry.path.is_file() or (entry.path.name == "color" and not (entry.path / "raw_depth").is_dir())
        folder = entry.path.parent if nested else entry.path
    if depth:
        return folder
    source = folder or entry.path
    return source.with_name(f"{source.stem if source.is_file() else source.name}.tracks.npz")


def user_paths(name: str, video: str, entry: Entry | None, *, depth: bool) -> list[Path]:
    """The files and folders whose content a result depends on, if it reads that :func:`user_file`."""
    file = user_file(name, video, entry, depth=depth)
    if file is None:
        return []
    return [file, file / OWN_DEPTH] if depth else [file]


def array_file(name: str, folder: str | None, video: str, entry: Entry | None) -> Path | None:
    """The file ``VIDEO.NAME.npy`` in a folder, or else beside the video; None if the video has no such place."""
    if folder:
        return Path(folder).expanduser() / f"{video}.{name}.npy"
    tracks = user_file("", video, entry, depth=False)
    return tracks and tracks.with_name(f"{tracks.name.removesuffix('.tracks.npz')}.{name}.npy")
