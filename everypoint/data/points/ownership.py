"""Which of the videos that a file of labels names is the one that it is read for."""

import logging
import re
from collections.abc import Iterable

from everypoint.data.points.labels import Source
from everypoint.data.points.table import Table, plain
from everypoint.data.video.paths import VIDEO_SUFFIXES, shown
from everypoint.data.video.sources.names import likeness_of
from everypoint.errors import InputError, some

VIDEO_COLUMN = re.compile("(video|movie|file)(path|name|file|filename|id|idx)?")

log = logging.getLogger(__name__)


def own_video(source: Source, paths: Iterable[str], *, renamed: bool = False) -> str:
    """The path that ends most like that of the video; raises :class:`InputError` if there is none, or several.

    A single path of another name counts if the video has no name, or with a warning if it was ``renamed``.
    """
    likeness = {path: likeness_of(path, source.video) for path in dict.fromkeys(paths)}
    best, video = max(likeness.values(), default=0), shown(source.video.name)
    fitting = [path for path, value in likeness.items() if value == best]
    listed = shown(some(fitting, 3)) or "none"
    if len(fitting) != 1:
        raise InputError(f"{source.name} does not show which labels belong to {video}", f"its videos are {listed}")
    if not best and source.entry and not re.fullmatch(r"\d*|\.|video\.mp4|.*\.slp", fitting[0]):  # these name no video
        if not renamed:
            cure = "if it was renamed, name SLEAP's file after the video, or correct the table's column"
            raise InputError(f"{source.name} has no labels of {video}", f"they are of {listed}", cure)
        log.warning("%s: its labels are of %s; they are used for %s", source.name, listed, video)
    return fitting[0]


def own_rows(source: Source, table: Table) -> Table:
    """The table without the rows of other videos, if a column names videos. An empty cell means this video."""
    for column, name in enumerate(map(plain, table.header)):
        if match := VIDEO_COLUMN.fullmatch(name):
            paths = dict.fromkeys(filter(None, (cells[column].strip() for _, cells in table.rows())))
            if paths and (match[1] != "file" or all(path.lower().endswith(tuple(VIDEO_SUFFIXES)) for path in paths)):
                own = own_video(source, paths)
                return table.only(column, own) if len(paths) > 1 else table
    return table
