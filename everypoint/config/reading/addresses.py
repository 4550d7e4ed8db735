"""Tells network addresses from paths, so that no message or file repeats a password."""

import os
import re

from everypoint.errors import InputError

_ADDRESS = re.compile(r"\s*(--[\w-]+=)?[\w+.-]{2,}:(/|\S*@)")  # also after pathlib has merged the two slashes


def is_address(path: object) -> bool:
    """Whether this is a network address instead of a path. Any part of it may be a password."""
    text = os.fsdecode(path) if isinstance(path, (str, os.PathLike)) else ""
    return bool(_ADDRESS.match(text)) and not os.path.exists(text)


def refuse_address(path: object, where: str = "the video") -> None:
    """Raise :class:`InputError` for a network address, without repeating it."""
    if is_address(path):
        raise InputError(
            f"{where} is a network address", cure="download the file, or use `everypoint live` for a camera"
        )
