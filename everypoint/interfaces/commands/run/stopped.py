"""The section of ``everypoint status`` about fits that were stopped before their end."""

from collections.abc import Collection
from pathlib import Path

from everypoint.base.artifacts.runs.fit_link import visible_path
from everypoint.base.artifacts.runs.stopped_fits import CHECKPOINTS, latest_stopped

MOST_FITS = 10


def stopped_lines(results: Path, running: Collection[tuple[str, str]], everything: bool) -> list[str]:
    """The step and the folder of each unfinished fit, except for the ``running`` videos and presets."""
    folders = sorted({work.parents[1] for work in results.glob(f"[!.]*/optimize/*/.*/{CHECKPOINTS}")})
    lines = [
        f"  {video}, {preset}: {fit.progress} in {visible_path(fit.folder)}"
        for folder in folders
        for video, _, preset in [folder.parts[-3:]]
        if (video, preset) not in running and (fit := latest_stopped(folder))
    ]
    if not everything and len(lines) > MOST_FITS:
        lines[MOST_FITS:] = [f"  and {len(lines) - MOST_FITS:,} more, which --all shows"]
    heading = "Unfinished fits. Each folder has the curve and any snapshots, and everypoint.load_model opens it:"
    return ["", heading, *lines] if lines else []
