"""Runs the live tracker on training videos, and records its candidates with the truth.

Each choice is the start of the next step, so the network must learn from the states that its own mistakes lead to
(DAgger; Ross et al., 2011).
"""

import numpy as np

from everypoint.geometry import raster_to_index, scale_raster
from everypoint.trackers.live.choice import Choice
from everypoint.trackers.live.cues import Cues
from everypoint.trackers.live.frames import working_size
from everypoint.trackers.live.networks import Networks
from everypoint.trackers.live.tracker import LiveTracker
from training import sources, videos
from training.live import augment
from training.live.augment import Video
from training.live.choice import Examples

QUERIES = 80  # per video, apart from those on sprites; one step of the tracker must take them all
RECORDED_FRAMES = 64  # per video, at most, so that long videos do not outweigh the others


def varied(name: str, random: np.random.Generator) -> Video:
    """A random variation of a training video, with at most ``QUERIES`` tracks of its own."""
    video, photos = videos.video_of(name), sources.photos()
    columns = random.permutation(video.xy.shape[1])[:QUERIES]
    video = Video(video.frames, video.xy[:, columns], video.visible[:, columns])
    is_footage = videos.is_model_labelled(name)
    video = augment.retimed(video, random.choice([1, 1, 2]) if is_footage else 1, random)
    if random.random() < (0.4 if is_footage else 0.1):
        video = augment.zoomed(video, random)
    video = augment.mirrored(video, random)
    for small, chance in ((True, 0.5), (True, 0.3), (True, 0.3), (False, 0.1)):
        if random.random() < chance:
            video = augment.with_sprite(video, photos[random.integers(len(photos))], random, small=small)
    if random.random() < 0.08:
        video = augment.with_insert(video, videos.video_of(f"puppets.{random.integers(10_000, 20_000)}"), random)
    return augment.relit(video, random) if name.startswith("still") or random.random() < 0.2 else video


def by_descriptors(cues: Cues, xy: np.ndarray) -> Choice:
    """The choice before there is a network: the candidate near the flow that looks most like the point."""
    named = cues.of_candidates
    cost = (named["recent cosine"] + named["query cosine"]) / 2 + 0.15 * (named["from flow"] + named["query misfit"])
    best = np.arange(len(xy)), cost.argmin(1)
    score = 1 / (1 + np.exp(2 * (cost[best] + 1.5)))
    return Choice(best[1], xy[best], score, score, score, 1 - score)


def examples_of(video: Video, networks: Networks, random: np.random.Generator) -> list[Examples]:
    """The examples of some frames. Most points start where they are first visible, and the others soon after."""
    times, count = np.arange(len(video.frames))[:, None], video.xy.shape[1]
    allowed = video.visible & (times >= random.integers(len(times) // 2 + 1, size=count) * (random.random(count) < 0.4))
    starts = np.where(allowed.any(0), allowed.argmax(0), -1)
    truth = raster_to_index(scale_raster(video.xy, video.size, working_size(video.size))).astype(np.float32)
    examples, columns = [], np.zeros(0, int)

    def record(cues: Cues, xy: np.ndarray) -> Choice:
        stacked, offsets = (
            (of.astype(np.float16, "C") for of in cues.stacked()),
            xy - truth[t, columns, None].clip(-999, 999),
        )
        examples.append(Examples(*stacked, offsets, video.visible[t, columns]))
        return networks.choose(cues, xy)

    tracker = LiveTracker(networks._replace(choose=record))
    for t, frame in enumerate(video.frames):
        tracker.step(frame)
        if len(new := np.flatnonzero(starts == t)):
            tracker.add(raster_to_index(video.xy[t, new]))
            columns = np.append(columns, new)
    return [examples[k] for k in np.sort(random.permutation(len(examples))[:RECORDED_FRAMES])]
