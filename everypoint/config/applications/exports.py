"""The formats of other programs in which tracks can be written. This is the only list of them."""

from __future__ import annotations

from typing import Literal, NamedTuple


class Format(NamedTuple):
    """How a format is stored."""

    suffix: str  # of its files
    first: int | None = None  # usual number of a video's first frame, where users may choose another
    per_track: bool = False  # a folder with one file per track
    options: tuple[str, ...] = ()  # of a derived format


FORMATS = {
    "nuke": Format(".txt", 1, per_track=True),
    "nuke-tracker": Format(".nk", 1),
    "after-effects": Format(".txt", 0, per_track=True),
    "blender": Format(".py", 1),
    "napari": Format(".csv"),
    "deeplabcut": Format(".csv"),
    "sleap": Format(".slp"),
    "tapvid": Format(".annotations.npz"),
    "csv": Format(".csv"),
}

MEASURES, LABELS, STABILISED = "measures", "deeplabcut-labels", "stabilised-video"
SHAPE_OF_MOTION = "shape-of-motion"
DERIVED = {  # not the tracks, but what follows from them
    MEASURES: Format(".csv", options=("measure",)),
    LABELS: Format("", options=("video", "limit")),
    **{
        f"{program}-{what}": Format(suffix, FORMATS[program].first, options=("first", "corners", "frame"))
        for program, suffix in {"nuke": ".nk", "after-effects": ".txt", "blender": ".py"}.items()
        for what in ("corner-pin", "transform", "stabilise")
    },
    STABILISED: Format(".mp4", options=("video", "corners", "frame", "perspective")),
    SHAPE_OF_MOTION: Format("", options=("video",)),
}

COLMAP, BLENDER_CAMERA, TAPVID3D = "colmap", "blender-camera", "tapvid3d"
CAMERAS = (COLMAP, "nerfstudio", BLENDER_CAMERA)  # of a video's geometry; TAPVID3D is for tracks that were made with it

STMAP = "stmap"  # for dense tracks, while all others are for single ones
LIMIT = 500  # default number of tracks in the formats of compositors

_SURFACE = {
    "corner-pin": "Corner pin: lays a picture on a surface",
    "transform": "Transform: position, rotation, scale",
    "stabilise": "Stabilise: holds a surface still",
}
PROGRAMS = {  # every format under the program that reads it, with what it contains
    "Tables": {"csv": "Positions (CSV)", MEASURES: "Speeds, distances and angles (CSV)"},
    "DeepLabCut": {"deeplabcut": "Tracks as its results (CSV)", LABELS: "Training labels, written into a project"},
    "SLEAP": {"sleap": "Tracks as predictions (.slp)"},
    "napari": {"napari": "A tracks layer (CSV)"},
    **{
        title: tracks | {f"{program}-{what}": about for what, about in _SURFACE.items()}
        for title, program, tracks in (
            ("Nuke", "nuke", {"nuke-tracker": "A Tracker node with all tracks", "nuke": "A text file per track"}),
            ("After Effects", "after-effects", {"after-effects": "Position keyframes, a text file per track"}),
            ("Blender", "blender", {"blender": "Markers for a movie clip (script)"}),
        )
    },
    "Pictures": {STABILISED: "Stabilised video (MP4)", STMAP: "STMaps of every pixel of this frame (OpenEXR)"},
    "Shape of Motion": {SHAPE_OF_MOTION: "Tracks by query frame and target frame (.npy)"},
    "TAP-Vid": {"tapvid": "Annotations (.npz)"},
}

FormatName = Literal[tuple(FORMATS)]
