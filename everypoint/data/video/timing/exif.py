"""The time at which a photo was taken, from its EXIF data (CIPA DC-008)."""

import contextlib
import datetime
import itertools
import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.decoding.image_header import DAMAGED, exif_tags
from everypoint.data.video.timing.name_clocks import Clock

# DateTimeOriginal, SubSecTimeOriginal and OffsetTimeOriginal. The tag DateTime is that of the last edit.
TAKEN, FRACTION, ZONE = 36867, 37521, 36881
CACHED_FILES = 1 << 17


class Capture(NamedTuple):
    """The capture time of one photo."""

    local_seconds: int
    fraction: str  # the digits after the decimal point
    zone_seconds: int | None  # by which local time is ahead of UTC


def exif_clock(files: Sequence[Path]) -> Clock | Path | None:
    """The capture times of photos; None if the first has none, or else the first photo that lacks it."""
    captures = list(itertools.takewhile(bool, map(_capture_of, files)))
    if len(captures) < len(files):
        return files[len(captures)] if captures else None
    known = [capture for capture in captures if capture]
    in_utc = all(capture.zone_seconds is not None for capture in known)  # which a change to summer time does not shift
    whole = [capture.local_seconds - in_utc * (capture.zone_seconds or 0) for capture in known]
    fractions, first = [float(f"0.{capture.fraction}0") for capture in known], min(whole, default=0)
    digits = max(len(capture.fraction.rstrip("0")) for capture in known) if len(set(fractions)) > 1 else 0
    seconds = [second - first + fraction for second, fraction in zip(whole, fractions, strict=True)]
    return Clock(seconds, 10.0**-digits, origin=None if in_utc else first)


@cached_per_file(CACHED_FILES)
def _capture_of(path: Path) -> Capture | None:
    with contextlib.suppress(*DAMAGED):  # cameras without a date write blanks or zeros
        tags = exif_tags(path)
        year, month, day, hour, minute, second = map(int, re.findall("[0-9]{1,4}", tags[TAKEN])[:6])
        taken = datetime.datetime(year, month, day, hour, minute, second, tzinfo=datetime.UTC)
        fraction = re.match(" *[0-9]{1,9}", str(tags.get(FRACTION, "")))  # a GoPro writes leading zeros as blanks
        zone = re.match(r"([-+])(\d\d):(\d\d)", str(tags.get(ZONE, "")))
        ahead = int(f"{zone[1]}1") * (3600 * int(zone[2]) + 60 * int(zone[3])) if zone else None
        return Capture(round(taken.timestamp()), fraction[0].replace(" ", "0") if fraction else "", ahead)
    return None
