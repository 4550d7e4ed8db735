"""MOTChallenge: rows ``frame, id, left, top, width, height, confidence ...``. Frames and pixels count from 1."""

import logging
from collections.abc import Mapping

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.source import Detection, MarkSource, name_in
from everypoint.errors import InputError

FRAME, ID, SCORE, VISIBILITY = 0, 1, 6, 8  # columns; only ground truth has the last
WIDTHS = range(7, 11)  # of a row
MIN_VISIBILITY = 0.25  # ground truth also has the boxes of occluded things, which would select the occluder

log = logging.getLogger(__name__)


def read(source: MarkSource, rows: Mapping[int, list[float]]) -> list[Detection]:
    """Read detections, a tracker's results or ground truth, from the numbers of each line."""
    for line, row in rows.items():
        if len(row) not in WIDTHS or row[FRAME] < 0 or row[FRAME] % 1 or row[ID] % 1:
            why = "without a header, a row must be MOT's frame,id,left,top,width,height,confidence or one of YOLO"
            raise InputError(f"line {line} of {source.name} is wrong", why, "add a line that names the columns")
    first_frame = 0 if any(row[FRAME] == 0 for row in rows.values()) else 1
    if first_frame == 0:
        log.warning("%s has a frame 0, so its frames are counted from 0, unlike MOT's", source.name)
    has_flags = {row[SCORE] for row in rows.values()} == {0, 1}  # in ground truth, 0 means: ignore this row
    kept = [row for row in rows.values() if row[SCORE] or not has_flags]
    if all(len(row) == VISIBILITY + 1 and row[SCORE] == 1 for row in kept) and any(row[VISIBILITY] > 0 for row in kept):
        kept = [row for row in kept if not 0 <= row[VISIBILITY] < MIN_VISIBILITY]
    if left_out := len(rows) - len(kept):
        log.warning("%s: boxes that it flags as ignored or occluded are left out (%d)", source.name, left_out)
    return [_detection(row, first_frame) for row in kept]


def _detection(row: list[float], first_frame: int) -> Detection:
    frame, number, left, top, width, height, score, *_ = row
    x, y, x2, y2 = (round(value - 1, 3) for value in (left, top, left + width, top + height))
    mark = Mark(name_in(number), int(frame) - first_frame, x, y, x2=x2, y2=y2)
    return Detection(mark, score=1 if score == -1 else score)
