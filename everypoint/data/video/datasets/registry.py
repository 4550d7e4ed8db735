"""Find the reader of a folder or of a clip, and list a data set's clips."""

import logging
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from everypoint.config.sections import FramesOptions
from everypoint.data.video.datasets.base import Labels, Reader
from everypoint.data.video.datasets.crohd import CroHD
from everypoint.data.video.datasets.dynamic_replica import DynamicReplica
from everypoint.data.video.datasets.ego_points import EgoPoints
from everypoint.data.video.datasets.kubric import Kubric
from everypoint.data.video.datasets.point_odyssey import PointOdyssey
from everypoint.data.video.paths import listed, natural_key
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.listing import UNLISTED, Listing
from everypoint.data.video.sources.names import Source, names_of
from everypoint.errors import shown, some

READERS: dict[str, Reader] = {
    reader.name: reader for reader in (PointOdyssey(), CroHD(), Kubric(), DynamicReplica(), EgoPoints())
}
LAYOUTS = ", ".join(f"{of.title}'s SEQ/{of.label_names[0].format('SEQ')} beside {of.frames}" for of in READERS.values())

logger = logging.getLogger(__name__)


def reader_of(entry: Entry | None) -> Reader | None:
    """The reader of a clip's labels; None if it belongs to none of these data sets."""
    if entry is None or entry.annotations is None:
        return None
    sequence = entry.path.parent
    for reader in READERS.values():
        paths = (sequence / name.format(sequence.name) for name in reader.label_names)
        if entry.path.name == reader.frames and entry.annotations in paths:
            return reader
    return None


def dataset_clips(root: Path, cache_folder: Path | None = None, results: Path | None = None) -> list[Entry]:
    """The clips in the folder of a data set, of one of its splits, or of one sequence; none for any other folder.

    The further arguments are those of :func:`everypoint.data.video.sources.names.names_of`.
    """
    if not root.is_dir():
        return []
    root = Path(os.path.abspath(root))  # "." has a name, too
    for reader in READERS.values():
        for folder, sequences in _candidates(reader, root):
            if sources := _sources(reader, folder, sequences):
                if folder != root:
                    logger.warning("%s is read from %s", reader.title, shown(folder))
                return [
                    Entry(name, "images", of.path, annotations=of.sidecars["annotations"], listing=of.listing)
                    for of, name in zip(sources, names_of(sources, cache_folder, results), strict=True)
                ]
    return []


def _candidates(reader: Reader, root: Path) -> Iterator[tuple[Path, list[Path]]]:
    """Pairs of a folder and its possible sequences: first the root as a single sequence, then each split."""
    yield root, [root]
    for folder in (root / split for split in reader.splits):
        if folder.is_dir():
            inner = _folders_in(folder)
            groups = [path for path in inner if reader.has_groups and not (path / reader.frames).is_dir()]
            yield folder, inner + [sequence for group in groups for sequence in _folders_in(group)]


def _folders_in(folder: Path) -> list[Path]:
    """The folders in a folder that are neither hidden nor closed to the user, in natural order."""
    names = [item.name for item in listed(folder) if item.is_dir() and not item.name.startswith(".")]
    paths = (folder / name for name in sorted(names, key=natural_key))
    return [path for path in paths if os.access(path, os.R_OK | os.X_OK)]


def _sources(reader: Reader, folder: Path, sequences: list[Path]) -> list[Source]:
    """The clips of the sequences that have frames and labels. If there are any, the incomplete ones get a warning."""
    sources, incomplete = [], []
    for sequence in sequences:
        labels, frames = reader.labels_of(sequence), sequence / reader.frames
        has_frames = frames.is_dir()
        if labels and has_frames:
            for name, clip in reader.clips(sequence).items():
                listing = Listing(clip.start, clip.stop) if clip else UNLISTED
                relative = f"{sequence.parent.name}/{name}" if sequence.parent.parent == folder else name
                sources.append(Source(name, relative, "images", frames, "", {"annotations": labels}, listing))
        elif labels or (has_frames and reader.clips(sequence)):
            incomplete.append(sequence.name)
    if sources and incomplete:
        needed = f"{reader.frames} or {reader.label_names[0].format('SEQ')}"
        logger.warning("skipped sequences of %s that lack %s: %s", reader.title, needed, shown(some(incomplete, 4)))
    return sources


def warn_of_unread_labels(entries: Sequence[Entry]) -> None:
    """Recommend the option ``dataset`` if videos that were found as plain folders are the frames of one."""
    readers = READERS.values()
    for path in (entry.path for entry in entries if entry.kind == "images" and not entry.is_annotated):
        if reader := next((of for of in readers if path.name == of.frames and of.labels_of(path.parent)), None):
            cure = "to score it, and to track its colour frames only, pass its folder with --dataset"
            logger.warning(
                "%s has the layout of %s, but its labels are not read; %s", shown(path.parent), reader.title, cure
            )
            return


def with_protocol_size(options: FramesOptions, entry: Entry) -> FramesOptions:
    """The frame options of a clip, with the size of its data set's protocol unless they choose another."""
    reader = reader_of(entry)
    if reader is None or options.resize or options.max_side != FramesOptions.model_fields["max_side"].default:
        return options
    return options.model_copy(update={"resize": reader.size})


def scored_labels(reader: Reader, entry: Entry, frames: range, size: tuple[int, int]) -> Labels:
    """The labels of a clip in some ``frames`` of its sequence; raises :class:`InputError` if images are missing."""
    return reader.scored(entry.annotations or entry.path, entry.path, frames, size)
