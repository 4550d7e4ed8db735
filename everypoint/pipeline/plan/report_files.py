"""Tracks which files of the report a run has written, so that edited ones are moved aside before they are replaced."""

import contextlib
from collections.abc import Iterable, Iterator
from pathlib import Path

from everypoint.applications.report.experiment_tables import FILES
from everypoint.base.artifacts.runs.edits import WRITTEN, move_edits_aside, recorded_hashes
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.result import SCORES_FILE

FOLDER = "report"
NO_REPORT = "unfinished"  # the digest in the key file of a report that is missing, or shows a run with failures


def save_edits(results: Path, names: Iterable[str]) -> None:
    """Move aside those of these files and of an experiment's tables that are edited."""
    key = load_key(results / FOLDER / KEY_FILE)
    move_edits_aside(results, [*names, *FILES], key, root=results / FOLDER)


@contextlib.contextmanager
def writing_report(results: Path, names: Iterable[str], digest: str = NO_REPORT) -> Iterator[None]:
    """Guard a block that writes these files. If it succeeds, the report gets this digest."""
    save_edits(results, names := list(names))
    _invalidate(results, ())
    try:
        yield
    except BaseException:
        digest = NO_REPORT
        raise
    finally:
        key = _carrying_hashes(results, digest).with_files(
            results, filter(lambda name: (results / name).is_file(), names)
        )
        key.save(results / FOLDER / KEY_FILE)


def withdraw_report(results: Path) -> None:
    """Delete the page and the tables of the last run. The folders of earlier experiments stay."""
    if key := load_key(results / FOLDER / KEY_FILE):
        names = [name for name in key.files if name.count("/") < 2]
        save_edits(results, names)
        _invalidate(results, [*names, SCORES_FILE])


def _invalidate(results: Path, names: Iterable[str]) -> None:
    """Mark the report as outdated, and delete these files."""
    _carrying_hashes(results, NO_REPORT).save(results / FOLDER / KEY_FILE)
    for name in names:
        (results / name).unlink(missing_ok=True)


def _carrying_hashes(results: Path, digest: str) -> Key:
    """A key file that records the hashes of the existing files which earlier reports have written."""
    written = recorded_hashes(load_key(results / FOLDER / KEY_FILE))
    return Key(digest, options={WRITTEN: {sha: name for sha, name in written.items() if (results / name).exists()}})
