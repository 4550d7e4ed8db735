"""Write a folder of files that appears only when it is complete, with a manifest.

Files are collected in the hidden folder ``.<name>.partial`` beside the final one. It survives a kill: a stage that
starts again with the same fingerprint keeps the finished files. With another fingerprint it starts from scratch.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.removal import files_below, move_edits_aside, remove
from everypoint.base.host import system
from everypoint.errors import ArtifactError, ResourceError

MANIFEST = "manifest.json"


@retried
def sha256_of(path: str | os.PathLike[str]) -> str:
    """Hex sha256 of a file's bytes."""
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def fingerprint_of(value: Any) -> str:
    """Hex sha256 of a JSON-like value; the order of keys does not matter."""
    return hashlib.sha256(json.dumps(atomic.plain(value), sort_keys=True).encode()).hexdigest()


class FolderWriter:
    """Collect files and publish them as one folder under its final name.

    Args:
        final: the folder to publish. It replaces an existing folder of that name.
        fingerprint: JSON-like description of everything that the files depend on.
    """

    def __init__(self, final: str | os.PathLike[str], fingerprint: Any) -> None:
        self.final = Path(final)
        atomic.check_name(self.final)
        self.work = self.final.with_name(f".{self.final.name}.partial")
        self.fingerprint = fingerprint_of(fingerprint)
        self._journal = self.work / "journal.json"
        self.items: dict[str, dict[str, Any]] = self._resume()

    def _resume(self) -> dict[str, dict[str, Any]]:
        """The undamaged files that a killed run with the same fingerprint finished.

        If the run was killed just before the final rename, the manifest lists them instead of the journal.
        """
        for notes in (self._journal, self.work / MANIFEST):
            try:
                journal = atomic.read_json(notes)
            except ArtifactError:  # missing or damaged
                continue
            if journal.get("fingerprint") == self.fingerprint:
                items = journal["items"]
                return {name: item for name, item in items.items() if _matches(self.work / name, item)}
        remove([self.work], root=self.final.parent)
        self.work.mkdir(parents=True, exist_ok=True)
        return {}

    def has(self, name: str) -> bool:
        """Whether a file was finished by this process or by an earlier one."""
        return name in self.items

    def add(self, name: str, write: Callable[[Path], None], note: Any = None, *, resumable: bool = True) -> None:
        """Write one file through ``write(path)`` and record it as finished, with an optional JSON-like ``note``.

        The record takes longer with every file, so thousands of cheap ones should not be ``resumable``.
        """
        path = self.work / name
        write(path)
        self.items[name] = {"bytes": path.stat().st_size, "sha256": sha256_of(path)}
        self.items[name] |= {"note": note} if note is not None else {}
        if resumable:
            atomic.write_json(self._journal, {"fingerprint": self.fingerprint, "items": self.items})

    def publish(self) -> Path:
        """Write the manifest and rename the work folder to its final name."""
        manifest = {"fingerprint": self.fingerprint, "count": len(self.items), "items": self.items}
        atomic.write_json(self.work / MANIFEST, manifest)
        kept = {MANIFEST, *(name.partition("/")[0] for name in self.items)}  # files, and the folders that contain some
        root, old = self.final.parent, self.final.with_name(f".{self.final.name}.replaced")
        remove([old, *(stray for stray in self.work.iterdir() if stray.name not in kept)], root=root)  # and the journal
        move_edits_aside([self.final], set(published_files(self.final)).__contains__, root=root)
        try:
            if self.final.exists():  # renamed first, so that a file that cannot be removed leaves no half of it
                system.patiently(os.rename, self.final, old)
            system.patiently(os.replace, self.work, self.final)
        except OSError as error:
            raise atomic.disk_error(self.final, error) from error
        with contextlib.suppress(ResourceError):
            remove([old], root=root)
        atomic._sync_folder(root)
        return self.final


def manifest_hashes(folder: Path) -> dict[str, str]:
    """The SHA-256 of each file of a published folder, and of its manifest; empty if it has no manifest of ours."""
    if (folder / MANIFEST).is_file():
        with contextlib.suppress(ArtifactError, AttributeError, KeyError, TypeError):
            if (manifest := atomic.read_json(folder / MANIFEST)).keys() == {"fingerprint", "count", "items"}:
                hashes = {name: str(item["sha256"]) for name, item in manifest["items"].items()}
                return hashes | {MANIFEST: sha256_of(folder / MANIFEST)}
    return {}


def published_files(folder: Path) -> list[Path]:
    """The files of a published folder that nobody has added or changed."""
    hashes = {folder / name: digest for name, digest in manifest_hashes(folder).items()}
    files = files_below(folder.iterdir() if hashes else ())
    return [path for path in files if path in hashes and path.is_file() and sha256_of(path) == hashes[path]]


def remove_published(folder: Path) -> None:
    """Delete a published folder. Files that somebody has added or changed stay."""
    if files := published_files(folder):
        remove(files, set(files).__contains__, root=folder.parent)
        with contextlib.suppress(OSError):  # it is not empty
            folder.rmdir()


def _matches(path: Path, item: dict[str, Any]) -> bool:
    return path.is_file() and path.stat().st_size == item["bytes"] and sha256_of(path) == item["sha256"]


def check_folder(folder: str | os.PathLike[str], *, deep: bool = False) -> dict[str, Any]:
    """Read a folder's manifest and check file sizes (``deep``: also hashes); raises :class:`ArtifactError`."""
    folder = Path(folder)
    manifest = atomic.read_json(folder / MANIFEST)
    if not isinstance(manifest, dict) or not isinstance(manifest.get("items"), dict):
        raise ArtifactError(f"{folder / MANIFEST} is not a manifest", cure=f"delete {folder} and run again")
    for name, item in manifest["items"].items():
        path = folder / name
        right_size = path.is_file() and path.stat().st_size == item["bytes"]
        if not right_size or (deep and sha256_of(path) != item["sha256"]):
            raise damaged(path)
    return manifest


def damaged(path: Path) -> ArtifactError:
    """The error for a file that does not match its folder's manifest."""
    return ArtifactError(
        f"{path} is missing or damaged", "it does not match the manifest", f"delete {path.parent} and run again"
    )
