"""Stage source_tracks: the tracks of CoTracker, another tracker or a file, before the stage filter checks them."""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.notes import write_source_notes
from everypoint.config.matches import CotrackerMatches, MatchSource
from everypoint.config.trackers import ModelPreset
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, UserFile
from everypoint.pipeline.stages.long_tracks import open_video

VERSION = 1


def run(
    *,
    frames: Path,
    options: ModelPreset,
    source: str,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    file: UserFile | None = None,
) -> None:
    """Write ``tracks.npz``, with the arrays of :class:`UncheckedTracks`. ``source`` names a section of ``sparse``."""
    from everypoint.correspondences.filter.checked import UncheckedTracks
    from everypoint.correspondences.flow.agreement import FlowReference
    from everypoint.supervision.sources.validation import warn_if_wrong

    chosen, video = options.sparse.sources[source], open_video(frames, file)
    if isinstance(chosen, CotrackerMatches):  # its threshold belongs to the filter
        chosen = chosen.model_copy(update={"cycle_threshold": CotrackerMatches.model_fields["cycle_threshold"].default})
    tracker = chosen.open(per_pair=0, device=prepare(device, threads))
    *arrays, starts = zip(*tracker.tracks(video, seed), strict=True)
    tracks = UncheckedTracks._make([*(np.concatenate(of, axis=1) for of in arrays), np.concatenate(starts)])
    agreement = FlowReference(video.frames, video.meta.cuts).compare(tracks.xy, tracks.visible)
    notes = warn_if_wrong(video.meta.name, source, chosen, agreement, empty=not (tracks.visible.sum(0) > 1).any())
    write_source_notes(output.parent, {source: notes})
    atomic.save_npz(output, **tracks._asdict())


def source_of(step: Step) -> MatchSource:
    """The options of the source of a step."""
    return step.options.sparse.sources[step.arguments["source"]]


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("tracks.npz",),
    sections=lambda step: [f"sparse.{step.arguments['source']}"],
    ignored=lambda _: ("sparse.cotracker.cycle_threshold",),  # the filter applies it
    methods=lambda step: [source_of(step)],
    weights=lambda step: [source_of(step)],
    loads_bundled_weights=True,
    gpu_speed=30.0,
    needs_device=lambda step: source_of(step).needs_device,
    cost=lambda step: costs.source_tracks(step.video.size, source_of(step)),
)
