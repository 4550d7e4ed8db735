"""Which figures an experiment has. This follows from its configuration, so that a rule can declare them."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from everypoint.evaluate import joints

FORMATS = "pdf", "svg"
OF_SCORES = {
    "scores": "Mean score",
    "runtime": "Score against the time per video",
    "videos": "Score of each video",
}
OF_TAPVID = {"thresholds": "Accuracy by threshold", "time": "Accuracy by time since the query"}
OF_FITS = {
    "convergence": "Score during training",
    "training": "Held-out error during training",
    "filter": "Rejected by the filter",
}
OF_VIDEOS = {
    "trails": "Trails",
    "grid": "Trails of the grid",
    "depth": "Pseudo-depth",
    "canonical": "Canonical space",
}
CAPTIONS = OF_SCORES | OF_TAPVID | OF_FITS | OF_VIDEOS


class FigureName(NamedTuple):
    """A kind of figure, and what it is about: a query mode, a video, the axis of a curve, or nothing."""

    kind: str
    subject: str = ""

    @property
    def stem(self) -> str:
        """The path of its files within the experiment's folder, without a suffix."""
        if self.kind in OF_VIDEOS:
            return f"videos/{self.subject}/{self.kind}"
        return f"{self.kind}-{self.subject}" if self.subject else self.kind

    @property
    def suffixes(self) -> tuple[str, ...]:
        """Those of its files. A chart also has a table of its numbers, and a picture of a video has none."""
        return FORMATS if self.kind in OF_VIDEOS else (*FORMATS, "csv")

    @property
    def caption(self) -> str:
        """What it shows."""
        return CAPTIONS[self.kind] + (f" ({self.subject})" if self.subject else "")


def chart_names(modes: Sequence[str], *, fits: bool, scores_fits: bool, filters: bool) -> list[FigureName]:
    """The figures that compare the methods over all videos.

    Args:
        modes: the query modes in which videos are scored.
        fits: whether a method fits a motion model.
        scores_fits: whether such a model is scored during its training.
        filters: whether a method filters its correspondences.
    """
    names = []
    for mode in modes:
        names += [FigureName(kind, mode) for kind in (OF_SCORES if mode == joints.MODE else OF_SCORES | OF_TAPVID)]
    if scores_fits and set(modes) - {joints.MODE}:
        names += [FigureName("convergence", "steps"), FigureName("convergence", "seconds")]
    if fits:
        names.append(FigureName("training"))
    if filters:
        names.append(FigureName("filter"))
    return names


def picture_names(video: str, *, grid_beside_truth: bool, fits: bool) -> list[FigureName]:
    """The figures that show one video."""
    kinds = {"trails": True, "grid": grid_beside_truth, "depth": fits, "canonical": fits}
    return [FigureName(kind, video) for kind, is_drawn in kinds.items() if is_drawn]


def files_of(names: Collection[FigureName]) -> list[str]:
    """The paths of the figures' files within the experiment's folder."""
    return [f"{name.stem}.{suffix}" for name in names for suffix in name.suffixes]
