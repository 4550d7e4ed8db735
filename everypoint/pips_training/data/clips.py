"""The data set of exported clips that training reads."""

from __future__ import annotations

import logging
import os
import re
from pathlib import Path

import cv2
import numpy as np

from everypoint.config.pips_training import ExportOptions
from everypoint.data.video.paths import listed
from everypoint.errors import InputError
from everypoint.pips_training.clip import Sample
from everypoint.pips_training.data import clip_files
from everypoint.pips_training.data.augment import augment_colours
from everypoint.pips_training.data.pipeline import to_clip

NAME = re.compile(r"\d{6,}")

log = logging.getLogger(__name__)


class ClipDataset:
    """The clips in the folder ``options.root``: ``000000/``, ``000001/``, ..., each with ``rgb.mp4`` and ``track.npz``.

    All clips must have the ``frames`` and ``size`` of the options, and at least their ``points``. These are drawn at
    random; tracks valid in frame 0 come first. ``augment`` changes only colours.

    Raises :class:`InputError` if the folder contains no finished clip.
    """

    def __init__(self, options: ExportOptions, seed: int) -> None:
        self.folder, self.options, self.seed = Path(options.root), options, seed
        self.names = sorted(_finished(self.folder))
        if not self.names:
            raise InputError(
                f"{self.folder} contains no clip",
                f"a clip is a folder such as 000000 with {clip_files.VIDEO} and {clip_files.TRACKS}",
                "export clips first (target export), or set source to the folder that contains them",
            )
        log.info("found %d folders in %s", len(self.names), self.folder)

    def __len__(self) -> int:
        return len(self.names)

    def sample(self, index: int, epoch: int = 0) -> Sample | None:
        """Clip ``index`` with the random draws of ``epoch``; None if its video is damaged.

        Raises :class:`InputError` if the clip has a different size or length, or too few tracks.
        """
        cv2.setNumThreads(1)  # several processes already share the cores
        folder, options = self.folder / self.names[index], self.options
        table = clip_files.read_table(folder)
        if len(table) != options.frames or table.shape[1] < options.points:
            has, asked = f"{len(table)} frames and {table.shape[1]} tracks", f"{options.frames} and {options.points}"
            raise self._unlike(folder, has, asked)
        frames = clip_files.read_frames(folder, options.frames)
        if frames and frames[0].shape[:2] != options.size:
            raise self._unlike(folder, "frames of {}x{}".format(*frames[0].shape[:2]), "{}x{}".format(*options.size))
        if len(frames) < options.frames:
            log.warning("the video in %s is damaged (%d frames), so this clip is skipped", folder, len(frames))
            return None
        rng = np.random.default_rng([self.seed, index, epoch])
        order = rng.permutation(table.shape[1])
        table = table[:, order[np.argsort(table[0, order, 3] <= 0, kind="stable")][: options.points]]
        return to_clip(augment_colours(frames, rng) if options.augment else frames, table)

    def _unlike(self, folder: Path, has: str, asked: str) -> InputError:
        return InputError(
            f"clip {folder} cannot be used",
            f"it has {has}, but the options require {asked}",
            "set frames, points and size to those of the export, or export the clips again",
        )


def _finished(folder: Path) -> list[str]:
    """Names of the finished clips, those with a file of tracks; it is written last."""
    names = [item.name for item in listed(folder) if NAME.fullmatch(item.name)]
    return [name for name in names if os.path.exists(folder / name / clip_files.TRACKS)]
