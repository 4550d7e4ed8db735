"""The time that a plug-in needs for a video's queries, by the calls that it will get."""

from collections.abc import Iterable, Iterator

import numpy as np

from everypoint.config.trackers import PluginPreset
from everypoint.trackers.trained.calls import frames_in_calls


def plugin_seconds(preset: PluginPreset, rounds: Iterable[np.ndarray], frames: int, horizon: int | None) -> float:
    """Seconds of one core. Each of the ``rounds`` has the frames, int [N], of queries that are tracked together."""
    requests = [(times, frames) for times in rounds]
    if horizon:
        requests = [part for times, _ in requests for part in _excerpts(preset, times, frames, horizon)]
    traits = preset.traits
    return traits.seconds_per_frame * sum(frames_in_calls(traits, *request) for request in requests)


def _excerpts(preset: PluginPreset, times: np.ndarray, frames: int, horizon: int) -> Iterator[tuple[np.ndarray, int]]:
    """The query frames and the length of each excerpt that :mod:`.horizons` tracks if everything moves."""
    from everypoint.pipeline.clip.horizons import BLOCK_FRAMES, GROUP_FRAMES  # imports all trackers

    for block in _split(np.sort(times), BLOCK_FRAMES):
        for group in _split(block, GROUP_FRAMES):
            covered = group if preset.reads_on_demand else block
            yield group - covered[0], min(frames, covered[-1] + horizon) - covered[0]


def _split(times: np.ndarray, frames: int) -> list[np.ndarray]:
    return np.split(times, np.flatnonzero(np.diff(times // frames)) + 1) if len(times) else []
