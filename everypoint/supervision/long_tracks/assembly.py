"""The steps from a video to its long tracks, in their order."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.base.host.progress import within
from everypoint.base.host.threads import in_threads
from everypoint.config.flow import FlowMethod
from everypoint.config.tracking.long_tracks import SPAN_FRAMES, LongTrackOptions
from everypoint.correspondences.features.compact import compact
from everypoint.correspondences.features.resnet import LAYER2
from everypoint.correspondences.features.taught import taught_features
from everypoint.correspondences.flow.key_motion import half_size_luma
from everypoint.errors import InputError
from everypoint.geometry import scale_index
from everypoint.supervision.long_tracks.chained import chained_tracks
from everypoint.supervision.long_tracks.filled import filled
from everypoint.supervision.long_tracks.flows import FilteredFlows
from everypoint.supervision.long_tracks.given import given_tracks
from everypoint.supervision.long_tracks.mended import mended
from everypoint.supervision.long_tracks.networks import Networks
from everypoint.supervision.long_tracks.rejoined import rejoined
from everypoint.supervision.long_tracks.teacher import with_teacher
from everypoint.supervision.sources.validation import suspect_options

FEATURES, CHAINED = 0.25, 0.7  # the progress after ResNet, and after the flows
MIN_LUMA_FRAMES = 17  # since the steps that use them look up to 8 frames to either side

type GivenTracks = tuple[np.ndarray, np.ndarray]  # index points [T, N, 2], and where [T, N] they have passed the filter


def long_tracks_of(
    networks: Networks,
    flow: FlowMethod | FilteredFlows | None,
    given: Mapping[str, GivenTracks],
    features: np.ndarray | None,
    seed: int,
    threads: int,
) -> LongTracks:
    """The tracks of the networks' video.

    Args:
        networks: has the video and the preset.
        flow: a cheap method, or stored flows. None: nothing is chained.
        given: the tracks of other sources, by their names.
        features: stored maps, if the tracks do not use ResNet.
        seed: of the places at which tracks start, and of the pairs that teach the features.
        threads: of the flows and the chaining.
    """
    teacher = networks.preset.teacher
    others = [tracks for name, tracks in given.items() if name != teacher]
    tracks = _without_teacher(networks, flow, others, features, seed, threads)
    return with_teacher(tracks, _as_long_tracks(networks, given[teacher], tracks), threads) if teacher else tracks


def _without_teacher(
    networks: Networks,
    flow: FlowMethod | FilteredFlows | None,
    given: Iterable[GivenTracks],
    features: np.ndarray | None,
    seed: int,
    threads: int,
) -> LongTracks:
    """Chain the flows, add the ``given`` tracks, and continue the chained ones where they have got lost."""
    with within(0, FEATURES):
        maps, appearance = _features(networks, features)
    times, luma = networks.times, _luma(networks.images, threads)
    key_luma = None if luma is None else luma[times]
    cuts = np.searchsorted(times, networks.video.meta.cuts).tolist()
    with within(FEATURES, CHAINED):
        tracks = _chained(networks, flow, appearance[times], key_luma, seed, threads)
    chained = len(tracks.xy)  # the first ones; the others know their own occlusions
    tracks = replace(_with_given(networks, tracks, given), luma=key_luma)
    taught = None if maps is None else taught_features(tracks, maps.__getitem__, times=times, seed=seed)
    del maps  # the largest array of this stage
    tracks = rejoined(replace(tracks, taught=None if taught is None else taught[times]), chained, cuts)
    if tracks.appearance.size and (keys := networks.key_frames()):
        with within(CHAINED, 1):
            tracks = mended(tracks, chained, networks.chained_images, keys, cuts)
    if len(times) == len(appearance):
        return tracks
    return replace(filled(tracks, networks.motion, appearance), taught=taught, luma=luma)


def _luma(images: np.ndarray, threads: int) -> np.ndarray | None:
    """The grey frames by which a point at an edge finds its surface; None if the video is too short for that."""
    if len(images) < MIN_LUMA_FRAMES:
        return None
    return np.stack(list(in_threads(lambda t: half_size_luma(images[t]), range(len(images)), threads)))


def _features(networks: Networks, maps: np.ndarray | None) -> tuple[np.ndarray | None, np.ndarray]:
    """The maps of all frames, from ResNet or as they were stored, and their compact form."""
    checked = maps
    if (stages := networks.resnet()) is not None:
        maps, checked = stages, stages[..., LAYER2]
    appearance = compact(checked) if checked is not None else np.zeros((len(networks.images), 1, 1, 0), np.int8)
    if maps is not None:
        atomic.release(maps)
    return maps, appearance


def _chained(
    networks: Networks,
    flow: FlowMethod | FilteredFlows | None,
    appearance: np.ndarray,
    luma: np.ndarray | None,
    seed: int,
    threads: int,
) -> LongTracks:
    """The tracks that follow the flows; an empty set without any."""
    images, options = networks.chained_images, networks.preset.long_tracks or LongTrackOptions()
    if flow is not None:
        return chained_tracks(images, flow, appearance, options, seed, threads, luma)
    xy = np.zeros((0, min(SPAN_FRAMES, len(images)), 2), np.float32)
    return LongTracks(xy, np.zeros(xy.shape[:2], bool), np.zeros(0, int), appearance, images.shape[1:3])


def _as_long_tracks(networks: Networks, given: GivenTracks, like: LongTracks) -> LongTracks:
    xy, visible = given
    return given_tracks(scale_index(xy, networks.video.meta.size, like.size), visible, like)


def _with_given(networks: Networks, chained: LongTracks, given: Iterable[GivenTracks]) -> LongTracks:
    """Append the tracks of other sources. Raises :class:`InputError` if these are all, and none has two points."""
    meta, preset = networks.video.meta, networks.preset
    tracks = joined([chained, *(_as_long_tracks(networks, of, chained) for of in given)])
    if preset.flow is None and not len(tracks.xy):
        sources = preset.track_sources
        why = f"they come from {' and '.join(sources)} alone, and no point counts as visible in two frames"
        cure = f"{suspect_options(sources)} and sparse.appearance_threshold"
        raise InputError(f"video {meta.name} has no long track", why, cure)
    return tracks
