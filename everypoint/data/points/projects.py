"""Finds the table of labels in a project of DeepLabCut, without reading it. Its reader and the keys both ask here."""

import os
from pathlib import Path

from everypoint.data.video.sources.names import likeness_of

LABELLED, TABLES = "labeled-data", "CollectedData*.csv"


def project_folder(labels: Path) -> Path | None:
    """The project that a path names, as a folder or by its ``config.yaml``; None for any other file."""
    return labels if os.path.isdir(labels) else labels.parent if labels.name == "config.yaml" else None


def is_folder_of(name: str, video: Path) -> bool:
    """Whether a folder of labelled images may belong to a video. It has the video's name, without the suffix."""
    return name == video.stem or bool(likeness_of(f"{name}.mp4", video))  # any suffix, which is not compared


def tables_in(labels: Path, video: Path) -> list[Path]:
    """The tables of a video in the project that ``labels`` names, or else directly in that folder."""
    folder = (project_folder(labels) or labels) / LABELLED / video.stem
    return sorted(folder.glob(TABLES)) or sorted(labels.glob(TABLES))


def table_of(labels: Path, video: Path) -> Path:
    """The file that is read for labels. DeepLabCut's may be named by their project, or by the table's HDF5 twin.

    A project without a table stands for itself, and of several tables the first counts. The reader refuses both.
    """
    if project_folder(labels):
        return min(tables_in(labels, video), default=labels)
    twin = labels.with_suffix(".csv")
    return twin if labels.suffix.lower() == ".h5" and os.path.exists(twin) else labels
