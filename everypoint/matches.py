"""What a motion model learns from, in Python: ``everypoint.load_matches``."""

import functools
import operator
import os
from pathlib import Path

import numpy as np
from PIL import Image

from everypoint.applications.inspection.fit_files import FitFiles, StageResult, fits_in, frames_folder
from everypoint.applications.inspection.outcomes import MatchedPoints, Outcomes
from everypoint.applications.inspection.sheet import sheet_of
from everypoint.applications.inspection.supervision import BLANK, FrameReader, Supervision
from everypoint.applications.inspection.table import TableSource
from everypoint.base.artifacts import matches as stored_matches
from everypoint.base.artifacts.video import VideoMeta, load_frames, load_meta
from everypoint.base.numerics.modes import default_modes
from everypoint.data.video.decoding.decode import STILL_FPS
from everypoint.errors import EverypointError, InputError
from everypoint.pipeline.clip.opening import open_results
from everypoint.pipeline.clip.runs import is_results

__all__ = ["MatchedPoints", "Matches", "Outcomes", "load_matches"]


class Matches:
    """The matches or long tracks from which one motion model learns. :func:`load_matches` opens them.

    Frames count from 0 among those in use, as for :class:`Model`. A call reads only its own pair from a table.
    """

    def __init__(self, supervision: Supervision, folder: Path) -> None:
        self._supervision, self._source, self._folder = supervision, supervision.source, folder

    def __repr__(self) -> str:
        return f"Matches({self._source.noun} of {self._supervision.meta.name}, {len(self.pairs):,} pairs of frames)"

    @property
    def pairs(self) -> np.ndarray:
        """The frames (i, j) that can have matches, int64 [P, 2]."""
        return self._source.pairs

    def pair(self, i: int, j: int) -> MatchedPoints:
        """The matches from frame i to frame j, or the long tracks that are visible in both. There may be none."""
        return self._source.kept(*self._checked(i, j))

    @default_modes()
    def outcomes(self, i: int, j: int) -> Outcomes:
        """What was kept and rejected from frame i to frame j, and why. The filter runs again on the stored flows."""
        return self._source.outcomes(*self._checked(i, j))

    @default_modes()
    def picture(self, i: int, j: int, *, side: int = 640) -> Image.Image:
        """The viewer's pictures of these outcomes and of the model's errors, as one image of Pillow.

        ``side`` is the longer side of each frame in px. ``matches.picture(0, 8).save("pair.png")`` writes the image.
        """
        if not (isinstance(side, int) and 16 <= side <= 4096):
            raise InputError(f"side must be a whole number from 16 to 4096, not {side!r}")
        frame, missing = self._frames
        view = self._supervision.view(*self._checked(i, j), frame, side)
        return sheet_of(view.panels, [*view.notes, *missing])

    @functools.cached_property
    def _frames(self) -> tuple[FrameReader, list[str]]:
        """A function that gives a frame, and a sentence if all are blank."""
        folder = frames_folder(self._folder)
        if not folder.is_dir():
            return lambda _: BLANK, ["The frames cannot be shown: the table lies outside the results of a run."]
        try:
            frames = open_results(self._folder).frames if is_results(self._folder) else load_frames(folder)
            return frames.__getitem__, []
        except EverypointError as error:
            return lambda _: BLANK, [f"The frames cannot be shown: {error.what}."]

    def _checked(self, i: int, j: int) -> tuple[int, int]:
        try:
            i, j = operator.index(i), operator.index(j)
        except TypeError:
            raise InputError(f"frames are whole numbers, not {i!r} and {j!r}") from None
        self._supervision.check_pair(i, j)
        return i, j


@default_modes()
def load_matches(path: str | os.PathLike[str], preset: str | None = None) -> Matches:
    """Open the matches or long tracks of a fit, as in ``load_matches("results/clip", "omnimotion").pair(0, 8)``.

    Args:
        path: one video's folder in the results of a run. Or a ``matches.npz``, which comes without a model; outside
            its results, its positions are pixels of the working size.
        preset: the preset or variant. None: the only one with a model. Its fit may be unfinished.

    Raises :class:`everypoint.errors.EverypointError` if they are gone. Temporal windows keep only long tracks.
    """
    path = Path(os.path.abspath(path))
    if path.suffix == ".npz" and not path.is_dir():
        if preset is not None:
            raise InputError(f"{path} is one table", cure="omit the preset, or pass the video's folder of results")
        return _of_table(path)
    frames = frames_folder(path)
    if not (frames / "video.json").is_file():
        why = "it has no frames/video.json"
        raise InputError(f"{path} is not one video's folder of results", why, "pass a folder such as results/clip")
    known = fits_in(path)
    if not known:
        raise InputError(f"{path} has no matches", cure="run a preset with a motion model, such as cadex-fast")
    if preset not in known and (preset is not None or len(known) > 1):
        what = f"{path} has several fits" if preset is None else f"{path} has no fit of {preset!r}"
        raise InputError(what, cure=f"pass one of these presets: {', '.join(known)}")
    return Matches(Supervision(FitFiles.of(path, preset or known[0]), load_meta(frames)), path)


def _of_table(file: Path) -> Matches:
    table, video = stored_matches.load_matches(file, mmap=True), file.parent.parent.parent
    meta = load_meta(video / "frames") if is_results(video) else None
    if meta is None or (meta.frames, meta.size) != (table.frames, table.size):
        meta, video = VideoMeta(file.name, "", "", STILL_FPS, table.frames, *table.size, *table.size), file
    source = TableSource(table, StageResult(video, file.parent), meta.original_size)
    return Matches(Supervision(FitFiles(), meta, source), video)
