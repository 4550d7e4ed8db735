"""What runs have recorded of the files that they have written: in key files, in manifests, and in ``video.json``.

A *fingerprint* is the SHA-256 of a file, or the size and time of a large one, which spare reading it.
"""

import collections
import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from everypoint.base.artifacts.folder import MANIFEST, manifest_hashes, sha256_of
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key, stays_inside
from everypoint.base.artifacts.runs.removal import files_below
from everypoint.base.artifacts.video import frames_sha256

FRAMES = "frames.npy"  # its readers check it against the hash in video.json, so no plan does
RECORDED = "recorded"  # in the options of a key file: pairs of a name and a fingerprint, besides its verified files
FORMERLY_RECORDED = "written"  # by earlier releases: names by their SHA-256
UNVERIFIED = ""  # stands for the fingerprint of a file that is listed without one
UNFINISHED = "unfinished"  # the digest in a key file that stands for no result
LARGE_BYTES = 4 * 10**6

type Entry = tuple[str, str]  # the name of a file within its folder, and a fingerprint


class Records:
    """Tells whether a file has content that was recorded under its name. ``hash_of`` may remember hashes."""

    def __init__(self, entries: Iterable[Entry], hash_of: Callable[[Path], str] = sha256_of) -> None:
        self._hash_of, self._fingerprints = hash_of, collections.defaultdict[str, set[str]](set)
        for name, fingerprint in entries:
            self._fingerprints[name.rpartition("/")[2]].add(fingerprint)

    @classmethod
    def of(cls, *folders: Path) -> Records:
        """The records of the results in these folders."""
        return cls(entry for folder in folders for entry in entries_in(folder))

    @classmethod
    def below(cls, *folders: Path) -> Records:
        """The same with all their subfolders."""
        return cls.of(*{path.parent for path in files_below(folders) if path.name in (KEY_FILE, MANIFEST)}, *folders)

    def __call__(self, path: Path) -> bool:
        """Whether the file's fingerprint was recorded. Any content passes if its name was recorded without one."""
        if not (known := self._fingerprints.get(path.name, set())):
            return False
        return known == {UNVERIFIED} or _stamp(path) in known or self._hash_of(path) in known - {UNVERIFIED}

    def has_name(self, path: Path) -> bool:
        """Whether any content was recorded under the name of a file. This reads nothing."""
        return path.name in self._fingerprints


def entries_in(folder: Path) -> Iterator[Entry]:
    """All that is recorded in a folder. Only its key file is hidden, and so may be missing in a copy."""
    yield from entries_of(load_key(folder / KEY_FILE))
    yield from manifest_hashes(folder).items()
    if (folder / FRAMES).exists() and (digest := frames_sha256(folder)):
        yield FRAMES, digest


def entries_of(key: Key | None) -> Iterator[Entry]:
    """All that a key file records."""
    if key is None:
        return
    yield from key.files.items()
    legacy = key.options.get(FORMERLY_RECORDED)
    extra = [*zip(legacy.values(), legacy, strict=True)] if isinstance(legacy, Mapping) else []
    with contextlib.suppress(TypeError, ValueError):  # the file may come from someone else
        extra += [(name, fingerprint) for name, fingerprint in key.options.get(RECORDED, ())]
    yield from (entry for entry in extra if all(isinstance(text, str) for text in entry) and stays_inside(entry[0]))


def with_entries(key: Key, entries: Iterable[Entry]) -> Key:
    """A key that also records these entries, and no earlier ones."""
    options = {name: value for name, value in key.options.items() if name not in (RECORDED, FORMERLY_RECORDED)}
    recorded = [list(entry) for entry in sorted(set(entries))]
    return key._replace(options=options | ({RECORDED: recorded} if recorded else {}))


def with_fingerprints(key: Key, folder: Path, names: Iterable[str], *, plans_verify: bool) -> Key:
    """Add the fingerprints of a finished result's files to its key.

    With ``plans_verify``, the hashes go into ``files``, which every plan checks; otherwise into ``RECORDED``.
    A result without files lists its key file, since an empty ``files`` means unfinished.
    """
    names = list(names)
    hashes = {name: sha256_of(folder / name) for name in names if name != FRAMES}  # video.json has its hash
    stamps = [(name, _stamp(folder / name)) for name in names if (folder / name).stat().st_size >= LARGE_BYTES]
    files = dict.fromkeys(names or [KEY_FILE], UNVERIFIED) | (hashes if plans_verify else {})
    return with_entries(key._replace(files=files), [*stamps, *(() if plans_verify else hashes.items())])


def _stamp(path: Path) -> str:
    status = path.stat()
    return f"{status.st_size}@{status.st_mtime_ns}"
