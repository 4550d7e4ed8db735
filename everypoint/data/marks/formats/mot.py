"""MOTChallenge: rows ``frame, id, left, top, width, height, confidence ...``. Frames and pixels count from 1."""

from __future__ import annotations

import logging
from collections.abc import Mapping

import numpy as np

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.source import Detection, MarkSource, name_in
from everypoint.errors import InputError

WIDTHS = range(7, 11)  # of a row
MIN_VISIBILITY = 0.25  # ground truth also has the boxes of occluded things, which would select the occluder

log = logging.getLogger(__name__)


def read(source: MarkSource, rows: Mapping[int, list[float]]) -> list[Detection]:
    """Read detections, a tracker's results or ground truth, from the numbers of each line."""
    for line, row in rows.items():
        if len(row) not in WIDTHS or row[0] < 0 or row[0] % 1 or row[1] % 1:
            why = "without a header, a row must be MOT's frame,id,left,top,width,height,confidence or one of YOLO"
            raise InputError(f"line {line} of {source.name} is wrong", why, "add a line that names the columns")
    first = int(all(row[0] for row in rows.values()))
    if not first:
        log.warning("%s has a frame 0, so its frames are counted from 0, unlike MOT's", source.name)
    flagged = {row[6] for row in rows.values()} == {0, 1}  # in ground truth, 0 means: ignore this row
    kept = [row for row in rows.values() if row[6] or not flagged]
    if all(len(row) == 9 and row[6] == 1 for row in kept) and any(row[8] > 0 for row in kept):
        kept = [row for row in kept if not 0 <= row[8] < MIN_VISIBILITY]
    if len(kept) < len(rows):
        log.warning(
            "%s: boxes that it flags as ignored or occluded are left out (%d)", source.name, len(rows) - len(kept)
        )
    boxes = (np.reshape([row[2:6] for row in kept], (-1, 2, 2)).cumsum(1) - 1).round(3).reshape(-1, 4).tolist()
    return [
        Detection(Mark(name_in(row[1]), int(row[0]) - first, x, y, x2=x2, y2=y2), score=1 if row[6] == -1 else row[6])
        for row, (x, y, x2, y2) in zip(kept, boxes, strict=True)
    ]
