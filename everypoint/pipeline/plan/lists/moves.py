"""Recognises sources that have been moved, so that their clips keep their names and results."""

import collections
import itertools
import os
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.plan.lists.naming import source_text


class KnownSource(NamedTuple):
    """What the results record of a clip's source."""

    path: str
    content: str
    size: int | None = None


def moved_sources(
    known: Mapping[str, KnownSource],
    clips: Iterable[Entry],
    contents_of: Callable[[Entry], Iterable[str]],
    size_of: Callable[[Path], int | None] = lambda _: None,
) -> dict[str, str]:
    """The present paths of the known clips whose sources are elsewhere now, by name.

    A source is recognised by its content. If the former file still exists, the new one must also have its name.
    Once a folder is known to have moved, its other files are matched by path and size, without reading them.
    """
    present = {source_text(clip.path): clip for clip in clips}
    gone = {source.path: source.size for source in known.values() if source.path not in present}
    by_content = collections.defaultdict(list)
    for source in known.values():
        if source.path in gone:
            by_content[source.content].append(source.path)
    sizes, former_paths = set(gone.values()), {source.path for source in known.values()}
    moved: dict[str, str] = {}
    old_folder = new_folder = ""  # of the last move
    for path, clip in present.items():
        if not gone or path in former_paths or (size := size_of(clip.path)) not in sizes:
            continue
        old = old_folder + path.removeprefix(new_folder)
        if old not in gone or gone[old] != size:
            equal = (old for content in contents_of(clip) for old in by_content.get(content, ()) if old in gone)
            candidates = [old for old in equal if _common_end(old, path) or not os.path.exists(old)]
            if not candidates:
                continue
            old = max(candidates, key=lambda old: len(_common_end(old, path)))
            end = _common_end(old, path)
            old_folder, new_folder = old.removesuffix(end), path.removesuffix(end)
        moved[old] = path
        del gone[old]
    return {name: moved[source.path] for name, source in known.items() if source.path in moved}


def _common_end(first: str, second: str) -> str:
    """The last parts that two paths share, such as ``pick/0.mp4``."""
    pairs = zip(reversed(first.split(os.sep)), reversed(second.split(os.sep)), strict=False)
    equal = [part for part, _ in itertools.takewhile(lambda pair: pair[0] == pair[1], pairs)]
    return os.sep.join(reversed(equal))
