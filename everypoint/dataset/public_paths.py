"""The paths of sources as a data set's visible files have them. These name no folder above the project."""

import os
import re
from pathlib import Path


def public_path(source: str, results: Path) -> str:
    """An absolute path relative to the results, if both lie in the working directory; otherwise its last part."""
    project, folder = os.getcwd(), os.path.abspath(results)
    is_inside = all(f"{path}{os.sep}".startswith(f"{project}{os.sep}") for path in (source, folder))  # never the root
    return os.path.relpath(source, folder).replace(os.sep, "/") if is_inside else os.path.basename(source)


def absolute_path(public: str, results: Path) -> str:
    """The reverse of :func:`public_path`. For a mere name, it leads to no file."""
    return os.path.abspath(os.path.join(results, public))


def without_folders(message: str, source: str) -> str:
    """A message about a source without the working directory, and without the folder of the source."""
    for folder in sorted({os.path.dirname(source), os.getcwd()}, key=len, reverse=True):
        if folder != os.path.dirname(folder):
            message = re.sub(rf"(?<![\w.-]){re.escape(folder + os.sep)}", "", message)  # only where a path begins
    return message
