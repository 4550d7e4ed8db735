"""The supervision of one fit: its matches or long tracks, what the filter has rejected, and the model's errors."""

import functools
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.applications.inspection import panels
from everypoint.applications.inspection.fit_files import LONG_TRACKS, MATCHES, FitFiles
from everypoint.applications.inspection.model_errors import ModelErrors, model_errors, point_budget
from everypoint.applications.inspection.outcomes import MatchedPoints
from everypoint.applications.inspection.table import FILE, TableSource
from everypoint.applications.inspection.tracks import TrackSource, window_with
from everypoint.base.artifacts.long_tracks import LongTracks, load_long_tracks
from everypoint.base.artifacts.matches import load_matches
from everypoint.base.artifacts.video import VideoMeta
from everypoint.errors import ArtifactError, EverypointError, InputError
from everypoint.motion.files import read_model
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel

FrameReader = Callable[[int], np.ndarray]  # gives a frame uint8 [H, W, 3] RGB of any size
BLANK = np.full((1, 1, 3), 96, np.uint8)  # stands for a frame that cannot be read


class PairView(NamedTuple):
    """The pictures of one pair of frames, and sentences about the model's errors and about what is unknown."""

    panels: list[panels.Panel]
    notes: list[str]


class Supervision:
    """What a fit to a video learns from. Frames count among those in use. Files are read when they are needed.

    Args:
        files: of the fit.
        meta: describes the video.
        source: the correspondences, if they are not to be found through ``files``.
    """

    def __init__(self, files: FitFiles, meta: VideoMeta, source: TableSource | None = None) -> None:
        self._files, self.meta, self._given_source = files, meta, source

    @functools.cached_property
    def source(self) -> TableSource | TrackSource:
        """The table of matches or the long tracks; raises :class:`ArtifactError` if they are unavailable."""
        files, meta = self._files, self.meta
        if self._given_source:
            return self._given_source
        if result := files.learned_from(MATCHES):
            return TableSource(load_matches(result.folder / FILE, mmap=True), result, meta.original_size)
        find_result, sizes = functools.partial(files.learned_from, LONG_TRACKS), (meta.size, meta.original_size)
        if files.model:  # which contains its long tracks
            self._long_tracks(len(self._windows) // 2)
            return TrackSource(self._windows, self._long_tracks, find_result, sizes)
        if result := find_result():
            tracks = load_long_tracks(result.folder / "long_tracks.npz")
            return TrackSource([range(meta.frames)], lambda _: tracks, find_result, sizes)
        raise ArtifactError("the results have neither this model nor its matches")

    def check_pair(self, i: int, j: int) -> None:
        """Raise :class:`InputError` unless these are two different frames of the video."""
        for t in (i, j):
            if not 0 <= t < self.meta.frames:
                raise InputError(f"{self.meta.name} has no frame {t}", f"it has frames 0 to {self.meta.frames - 1}")
        if i == j:
            raise InputError("a match joins two different frames", cure="change one of them")

    def errors(self, i: int, j: int, share: float = 1.0) -> ModelErrors | None:
        """The model's errors for a sample of a pair's correspondences; None without a model or correspondences.

        ``share`` shrinks the sample. Raises :class:`EverypointError` if the model cannot be loaded.
        """
        kept = self.source.kept(i, j)
        if not (self._files.model and len(kept.xy_i)) or (number := window_with(self._windows, i, j)) is None:
            return None
        model, start = self._model_of(number), self._windows[number].start
        count = max(2, round(share * point_budget(model)))
        return model_errors(model, kept, (i - start, j - start), self.meta.original_size, count)

    def view(self, i: int, j: int, frame: FrameReader, side: int, share: float = 1.0) -> PairView:
        """Draw a pair, with ``side`` px along the longer side of each panel. Titles count frames in the source.

        ``share`` is that of :meth:`errors`.
        """
        source, meta = self.source, self.meta
        found, first, second = source.outcomes(i, j), *(f"Frame {meta.start + meta.stride * t}" for t in (i, j))
        canvas = functools.partial(panels.Canvas, frame(i), meta, side)
        drawn, notes = [], list(found.notes)
        if found.pixels is not None:
            drawn.append(panels.flow_panel(f"{first}: the filter on its flow", canvas(), found.pixels))
        labels = panels.OF_TABLE if isinstance(source, TableSource) else panels.OF_TRACKS
        drawn.append(panels.points_panel(f"{first}: the {source.noun}", canvas(), found, labels))
        if not len((kept := source.kept(i, j)).xy_i):
            return PairView(drawn, [f"No {source.noun} join these frames.", *notes])
        try:
            errors = self.errors(i, j, share)
        except EverypointError as error:
            return PairView(drawn, [f"The model's errors cannot be shown: {error.what}.", *notes])
        if errors is None:
            return PairView(drawn, ["There is no fitted model to compare them with.", *notes])
        target, size = panels.Canvas(frame(j), meta, side), meta.original_size
        drawn.append(panels.error_panel(f"{first}: the model's error", canvas(), errors, size))
        drawn.append(panels.target_panel(f"{second}: where the {source.noun} end", target, errors, size))
        unfinished = [] if self._files.fit else ["The fit is unfinished, so the model is its last checkpoint."]
        return PairView(drawn, [_summary(errors, kept, source.noun), *unfinished, *notes])

    @functools.cached_property
    def _model(self) -> VideoModel | WindowedModel:
        model: VideoModel | WindowedModel = read_model(self._files.model or "")
        if model.frames != self.meta.frames:
            raise ArtifactError(f"the model has {model.frames} frames, and the video has {self.meta.frames}")
        return model

    @property
    def _windows(self) -> list[range]:
        return self._model.windows if isinstance(self._model, WindowedModel) else [range(self.meta.frames)]

    def _model_of(self, window: int) -> VideoModel:
        return self._model.window(window) if isinstance(self._model, WindowedModel) else self._model

    def _long_tracks(self, window: int) -> LongTracks:
        if (tracks := self._model_of(window).long_tracks) is not None:
            return tracks
        if isinstance(self._model, WindowedModel):
            raise ArtifactError("a fit in temporal windows does not keep its matches")
        raise ArtifactError("the model has no key beside it that names its table of matches")


def _summary(errors: ModelErrors, kept: MatchedPoints, noun: str) -> str:
    """The share of the moving correspondences, and the model's median errors."""
    groups = {"moving": errors.error[errors.moving], "still": errors.error[~errors.moving]}
    medians = [f"{np.median(values):.1f} px for {name} ones" for name, values in groups.items() if len(values)]
    text = (
        f"Of {len(kept.xy_i):,} {noun} between these frames, {panels.percent(errors.moving_share)} move against the "
        f"camera. The model's median error is {' and '.join(medians)}."
    )
    if len(errors.xy_i) < len(kept.xy_i):
        text += f" The errors are those of a sample of {len(errors.xy_i):,}, which favours moving ones."
    return text
