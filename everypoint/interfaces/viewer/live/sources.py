"""Opens the source that the command line names, and refuses the options that do not apply to it."""

import argparse
import math
import os
import re
from pathlib import Path

from everypoint.config.sections import FramesOptions
from everypoint.errors import ConfigError, InputError, shown
from everypoint.interfaces.viewer.live.base import Frame as Frame
from everypoint.interfaces.viewer.live.base import Source
from everypoint.interfaces.viewer.live.camera import Camera
from everypoint.interfaces.viewer.live.network import NetworkSource
from everypoint.interfaces.viewer.live.pipe import Pipe
from everypoint.interfaces.viewer.live.playback import Playback
from everypoint.interfaces.viewer.serving import shown_frames

MAX_CAMERA_NUMBER = 9999  # OpenCV takes the hundreds for a back-end
BEGIN_ADDRESS = "begin an address with rtsp:// or http://"
STANDARD_INPUT = ("-", "/dev/stdin")
APPLIES_TO = {
    **dict.fromkeys(("start", "max_frames", "paused", "loop"), ("files",)),
    "every_frame": ("files", "pipes"),
    "size": ("cameras",),
    "fps": ("cameras", "addresses", "pipes"),
    "reconnect": ("cameras", "addresses"),
}


def open_source(arguments: argparse.Namespace, default_patience: float) -> Source:
    """The source of ``everypoint live``. Raises :class:`InputError` or :class:`ConfigError`."""
    name, patience = arguments.source, default_patience if arguments.reconnect is None else arguments.reconnect
    if variable := re.fullmatch(r"env:(\w+)", name):
        name = os.environ.get(variable[1], "")
        if "://" not in name:
            raise InputError(f"the environment variable {variable[1]} contains no address", cure=BEGIN_ADDRESS)
    if "://" in name:
        _check_options(arguments, "addresses")
        return NetworkSource(name, arguments.fps, patience)
    if name in STANDARD_INPUT or Path(name).is_fifo():
        _check_options(arguments, "pipes")
        if name in STANDARD_INPUT and os.isatty(0):
            raise InputError("standard input is a terminal", cure="pipe a video into this command")
        return Pipe(None if name in STANDARD_INPUT else Path(name), arguments.fps)
    if (device := camera_device(name)) is not None:
        _check_options(arguments, "cameras")
        return Camera(device, _size(arguments.size), arguments.fps, patience)
    _check_options(arguments, "files")
    return Playback(Path(name), shown_frames(arguments) or FramesOptions.model_validate({}), loop=arguments.loop)


def camera_device(name: str) -> int | Path | None:
    """The number or device that the argument SOURCE names; None for a file. Raises :class:`InputError` for neither."""
    if name.isdecimal():
        if int(name) > MAX_CAMERA_NUMBER:
            raise InputError(f"there is no camera {name}", cure=f"write ./{name} for a folder of images")
        return int(name)
    if not (path := Path(name)).exists():
        if re.search(r"..:.*@|\?.*=", name):  # a mistyped address, whose password must not be shown
            raise InputError("the source is no file", cure=BEGIN_ADDRESS)
        raise InputError(f"{shown(path)} does not exist", cure="name a video, or a camera by its number, such as 0")
    return path if path.is_char_device() else None


def _check_options(arguments: argparse.Namespace, kind: str) -> None:
    for name, kinds in APPLIES_TO.items():
        if getattr(arguments, name) and kind not in kinds:
            raise ConfigError(f"--{name.replace('_', '-')} applies only to {' and '.join(kinds)}", cure="omit it")
    if arguments.fps is not None and not 0 < arguments.fps < math.inf:
        raise ConfigError(f"--fps must be a positive number, not {arguments.fps:g}")
    if not (arguments.reconnect or 0) >= 0:
        raise ConfigError(f"--reconnect must be 0 or more seconds, not {arguments.reconnect:g}")


def _size(text: str | None) -> tuple[int, int] | None:
    """The size (H, W) of a text like 1280x720."""
    if text is None:
        return None
    if not (match := re.fullmatch("([1-9][0-9]{0,4})[xX]([1-9][0-9]{0,4})", text)):
        raise ConfigError(f"--size must be a width and a height, such as 1280x720, not {shown(text)}")
    return int(match[2]), int(match[1])
