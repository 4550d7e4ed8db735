"""Stage export: the tracks of one video and preset in the format of another program."""

from __future__ import annotations

import logging
from pathlib import Path

from everypoint.base.artifacts.folder import FolderWriter, sha256_of
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.config.cost import NOTES, Cost
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step

VERSION = 3

logger = logging.getLogger(__name__)


def run(*, tracks: Path, part: str, output: Path) -> None:
    """Write the folder ``output`` in the format ``part``: one file per track, or one file with the name ``tracks``."""
    from everypoint.applications.exports.formats import FORMATS, write

    found, out, kind = load_tracks(tracks), output, part
    if FORMATS[kind].per_track:
        written = write(found, out, kind)
    else:
        folder, results = FolderWriter(out, {"format": kind, "tracks": sha256_of(tracks)}), []
        folder.add(f"tracks{FORMATS[kind].suffix}", lambda path: results.append(write(found, path, kind)))
        folder.publish()
        written = results[0]
    logger.info("%d of %d tracks", written.count, written.total)
    if written.count + written.unseen < written.total:
        logger.warning("only %d tracks, evenly chosen; everypoint export has --limit", written.count)


def _cost(step: Step) -> Cost:
    size = step.video.size
    return costs.small(size, step.video.points * (size.frames * costs.IN_EXPORT + 300.0) + NOTES)


STAGE = Stage(__name__, per="preset", role=Role.PRESENTATION, cost=_cost)
