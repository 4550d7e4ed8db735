"""What the rows of a motion model's ``train.jsonl`` tell about its fit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

MISSED = 0.5  # error of moving points as a share of their own motion; a model of the camera alone has 1


def missed_motion(rows: Sequence[Mapping[str, Any]]) -> str:
    """A sentence if the finished model does not follow what moves against the camera; otherwise empty."""
    ends = {row.get("window"): row for row in rows}  # a long video has one fit per temporal window
    return next(filter(None, map(_missed, ends.values())), "")


def _missed(last: Mapping[str, Any]) -> str:
    moving, still, motion = (last.get(name) for name in ("error_moving", "error_still", "motion"))
    if moving is None or still is None or motion is None or moving <= MISSED * motion:
        return ""
    return (
        f"the fit has missed what moves: held-out points that move {motion:.1f} px against the camera are "
        f"{moving:.1f} px off, and still ones {still:.1f} px. Raise optimize.steps, or use quick for the moving points"
    )
