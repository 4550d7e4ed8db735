"""What a list of clips or a container tells about one clip, besides its file."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from everypoint.errors import InputError, nearest, shown

_FIELD = re.compile(r"\{([^{}:]+)(?::0(\d{1,2})d?)?\}")


class Listing(NamedTuple):
    """The range of a clip, and the columns that join it to its source.

    Attributes:
        start: its first frame in the file.
        end: the frame after its last one.
        start_time: its start in seconds. Beside frames, times only serve to validate these.
        end_time: its end in seconds.
        episode_start: the first frame of its episode, in a file that holds several.
        problem: why its row is wrong. The clip fails with this message when it is decoded.
        columns: plain JSON values for the table of clips.
        episode_length: the number of frames that its container declares for its episode.
        episode_fps: the rate that its container declares.
        label: its episode and camera, which its name keeps when it is shortened.
    """

    start: int | None = None
    end: int | None = None
    start_time: float | None = None
    end_time: float | None = None
    episode_start: int | None = None
    problem: str = ""
    columns: Mapping[str, Any] = {}
    episode_length: int | None = None
    episode_fps: float | None = None
    label: str = ""

    @property
    def has_frames(self) -> bool:
        """Whether it has a range in frames."""
        return self.start is not None or self.end is not None

    @property
    def has_times(self) -> bool:
        """Whether it has a range in seconds."""
        return self.start_time is not None or self.end_time is not None

    @property
    def is_range(self) -> bool:
        """Whether the clip is only a part of its video."""
        return self.has_frames or self.has_times

    def frame_options(self, start: int, stride: int, max_frames: int | None) -> dict[str, Any]:
        """The options of the section ``frames`` that select this range, given the configured ones."""
        changes: dict[str, Any] = {}
        if self.has_frames:
            changes["start"] = (self.episode_start or 0) + start if self.start is None else self.start
        elif self.has_times:
            changes |= {} if self.start_time is None else {"start": 0, "start_time": self.start_time}
            changes |= {} if self.end_time is None else {"end_time": self.end_time}
        if self.end is not None:
            count = max(1, len(range(changes["start"], self.end, stride)))
            changes["max_frames"] = min(count, max_frames or count)
        return changes


UNLISTED = Listing()


def template_fields(template: str) -> list[str]:
    """The names that a template uses."""
    return [match[1] for match in _FIELD.finditer(template)]


def fill_template(template: str, values: Mapping[str, Any]) -> str:
    """Replace ``{name}`` and ``{name:06d}``. Unlike ``str.format``, this is safe for the templates in a download.

    >>> fill_template("{id}_{start:06d}.mp4", {"id": "-Ab", "start": "10.0"})
    '-Ab_000010.mp4'
    """

    def text_of(match: re.Match[str]) -> str:
        name, width = match.groups()
        if name not in values:
            raise InputError(f"{shown(template)} has the unknown field {name!r}", cure=shown(nearest(name, values)))
        text = "" if values[name] is None else str(values[name]).strip()
        if not text:
            raise InputError(f"it has no {shown(name)}")
        return re.sub(r"[.,]0*$", "", text).zfill(int(width)) if width else text

    return _FIELD.sub(text_of, template)
