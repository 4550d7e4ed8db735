"""Files that each run writes again under the same names, as those of a report. One key file records their content."""

import contextlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from everypoint.base.artifacts.runs import removal
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.records import UNFINISHED, Entry, Records, entries_of, with_entries


@dataclass(frozen=True)
class RewrittenFiles:
    """Files that are named relative to ``base``. The folder ``home`` has their key file and their edited versions."""

    base: Path
    home: Path

    @property
    def key(self) -> Key | None:
        """The key file. Its digest is ``UNFINISHED`` unless the files are those of a finished run."""
        return load_key(self.home / KEY_FILE)

    @property
    def names(self) -> set[str]:
        """The names of the existing files that runs have written."""
        return {name for name, _ in self._entries()}

    def save_edits(self, names: Iterable[str]) -> None:
        """Move aside those of these files whose content no run has recorded."""
        removal.move_edits_aside((self.base / name for name in names), Records(self._entries()), root=self.home)

    def withdraw(self, names: Iterable[str]) -> None:
        """Mark the files as outdated, and remove these."""
        entries = self._entries()
        with_entries(Key(UNFINISHED), entries).save(self.home / KEY_FILE)
        removal.remove((self.base / name for name in names), Records(entries), root=self.home)

    @contextlib.contextmanager
    def writing(self, names: Iterable[str], digest: str = UNFINISHED, obsolete: Iterable[str] = ()) -> Iterator[None]:
        """Guard a block that writes these files, after the ``obsolete`` ones are removed. Success stores ``digest``."""
        self.withdraw(obsolete)
        self.save_edits(names := list(names))
        try:
            yield
        except BaseException:
            digest = UNFINISHED
            raise
        finally:
            key = Key(digest).with_files(self.base, (name for name in names if (self.base / name).is_file()))
            with_entries(key, (entry for entry in self._entries() if entry[0] not in names)).save(self.home / KEY_FILE)

    def _entries(self) -> list[Entry]:
        return [entry for entry in entries_of(self.key) if (self.base / entry[0]).exists()]
