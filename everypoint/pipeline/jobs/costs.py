"""What jobs cost: seconds, memory and disk of every stage by the size of its video.

The methods of flow, features and depth state their own cost (:mod:`everypoint.config`). The rest is here. Seconds are
those of one core of a Xeon at 2 GHz; ``benchmarks/speed/costs.py`` compares them with the records of any run. The part
that stays on the host comes from ``benchmarks/speed/host.py``.
On a GPU only the rest is divided by the stage's ``gpu_speed``, a careful guess. Only the compiled fits are measured.

Jobs request a multiple of the estimate, since a job that is killed for its time or memory costs more than one that
requested too much. Each new try requests more.
"""

from __future__ import annotations

import math

from everypoint.config.cost import (
    CUDA_MB,
    HELD_MB,
    LAG_FRAMES,
    NOTES,
    PLAIN_MB,
    POINTS_AT_ONCE,
    POINTS_PER_SWEEP,
    START,
    START_TORCH,
    STEP_FRAMES,
    STEP_MB,
    SUPPORT_EVERY_FRAMES,
    SUPPORT_POINTS,
    SUPPORT_SPAN_FRAMES,
    SWEPT_POINT_MB,
    SWEPT_POINTS_AT_ONCE,
    TORCH_MB,
    Cost,
    Size,
    longest_single_step,
)
from everypoint.config.cotracker_cost import source_cost
from everypoint.config.features import ResNet
from everypoint.config.flow import POWERS, Dis, count_pairs
from everypoint.config.matches import CotrackerMatches, MatchSource, QuickMatches, SparseOptions
from everypoint.config.trackers import TRAINED, TRAINED_MB, DraftPreset, ModelPreset, Preset, WalkPreset
from everypoint.config.tracking.long_tracks import JOINED_ABOVE, SPAN_FRAMES
from everypoint.config.tracking.semantic import KEPT_WINDOWS
from everypoint.trackers.windows.ranges import sliding_windows, windows_of

TIME_SLACK, MEMORY_SLACK = 3.0, 1.5
LEAST_MINUTES, LEAST_MB = 10, 500
# Cores that one GPU replaces, such that the published schedules take their authors' times: 8.5 hours for OmniMotion on
# an A100, and under one hour for CaDeX++ on an RTX 2080 Ti. The slack covers OmniMotion's 13 hours on an RTX 4090.
PUBLISHED_SPEED, PUBLISHED_SLACK = {"field": 117.0, "cadex": 7.0}, 1.55
# Seconds per compiled step of a whole fit on an H200, and of compiling it (benchmarks/speed/gpu.py).
COMPILED_STEP, COMPILING = {"field": 0.009, "cadex": 0.004}, 60.0
GPU_PAYS = 600.0  # core seconds from which a job of a fast preset waits for a GPU
MOST_SHARDS = 1024
SWEEPS = 6  # of a walk and its refinement over all flows; flows that were dropped are computed again
ROW = 11  # bytes of one match: two points of 2 x uint16, flags uint8, score float16
ROW_ON_GPU = 38  # bytes of one match in a fit, with the sampler's indices and errors
# What torch reserves for a plain step, from its activations. This covers both measured steps in RESULTS.md.
STEP_ON_GPU_MB, STEP_ON_GPU_FACTOR = 800, 2.0
IN_TABLE, IN_CSV, IN_EXPORT = 17, 41, 22  # bytes per point and frame of tracks.npz, tracks.csv and other formats
IN_DENSE, IN_DENSE_OF_MODEL = 2.5, 4.6  # compressed bytes per cell and frame; a model's have depths
DENSE_PEAK_BYTES = 32  # of memory per cell and frame, while a model's dense tracks are made and saved
LONG_TRACK, LONG_TRACK_POSITION = 8, 9  # bytes of each, with the position's visibility
LUMA, LUMA_AND_FEATURES = 0.75, 1.25  # compressed bytes per pixel, beside the long tracks
OVERLAY = 0.22  # bytes per pixel of a drawn frame, both videos together
PAGE, POSTER, EMBEDDED = 30e3, 35e3, 200e6  # bytes of the report, of a clip's still, and of all clips in it at most


def minutes(seconds: float, speed: float, attempt: int, slack: float = TIME_SLACK) -> int:
    """Minutes that a job of so many seconds requests on machines that are ``speed`` times as fast as the reference."""
    wanted = slack * seconds / speed / 60
    return math.ceil(max(LEAST_MINUTES, wanted) * 2 ** (attempt - 1))


def megabytes(cost: Cost, factor: float, attempt: int, *, on_gpu: bool = False) -> int:
    """Memory that a job requests."""
    wanted = MEMORY_SLACK * (cost.megabytes + (CUDA_MB if on_gpu else 0)) * factor
    return math.ceil(max(LEAST_MB, wanted) * 1.5 ** (attempt - 1))


def pieces(seconds: float, minutes: float) -> int:
    """Into how many jobs of about ``minutes`` work is split.

    It is a power of two, so that a slightly different estimate seldom splits finished work in another way.
    """
    return 2 ** math.ceil(math.log2(max(1.0, min(MOST_SHARDS, seconds / (60 * minutes)))))


def power_of_two(number: int) -> int:
    """The largest power of two up to ``number``, at least 1."""
    return 2 ** math.floor(math.log2(max(1, number)))


# ------------------------------------------------------------------------------------- decoding, drawing, measuring


def frames(size: Size, source: Size) -> Cost:
    """Decoding, shrinking and the search for cuts. A few frames are in memory at a time."""
    pixels = size.frames * size.megapixels
    seconds = 0.02 * source.frames * source.megapixels + 0.02 * pixels
    memory = PLAIN_MB + 100 + 50 * source.megapixels  # ffmpeg holds some frames too
    return Cost(seconds, memory, START, disk=size.frames * (3 * size.pixels + 22) + NOTES)


def overlay(size: Size, max_side: int, points: int) -> Cost:
    """Two videos, drawn and encoded at the size of :func:`everypoint.applications.report.overlay.overlay_size`."""
    longer = max(size.height, size.width)
    scale = 2.0 if 2 * longer <= max_side else min(1.0, max_side / longer)
    memory = PLAIN_MB + 100 + 20 * size.megapixels + 80e-6 * size.frames * points
    return Cost(
        0.35 * size.frames * size.megapixels, memory, START, disk=OVERLAY * size.frames * size.pixels * scale**2
    )


def propagate(size: Size, preset: Preset, source: Size) -> Cost:
    """Masks or paint at the size of the ``source``. A preset without a model first tracks every pixel of a window."""
    window, pixels = size._replace(frames=min(size.frames, 97)), size.frames * source.pixels
    dense = tracks(window, preset, 1000)
    each = 2.0 if preset.fits_model else 2.0 + 2 * dense.seconds / window.frames
    memory = dense.megabytes + 1000 + 100 * source.megapixels + 0.03e-6 * pixels
    host = 0.1e-6 * pixels + (0.0 if preset.fits_model else 2 * dense.host * size.frames / window.frames)
    return Cost(each * size.frames + 0.1e-6 * pixels, memory, START_TORCH, disk=0.15 * pixels, host=host)


def small(size: Size, disk: float = NOTES) -> Cost:
    """Queries, lists of shots, metrics and exports."""
    return Cost(0.01 * size.frames * size.megapixels, PLAIN_MB, START, disk=disk)


def report(overlays: float, clips: int) -> float:
    """Bytes of the page, which contains the overlays of a run as long as they are not too many."""
    return PAGE + 4 / 3 * (min(overlays, EMBEDDED) + POSTER * clips)


# ---------------------------------------------------------------------------------------------------- matches


def sparse(size: Size, options: SparseOptions, source: str) -> Cost:
    """The matches of one source."""
    own = _source(size, options.sources[source], 500 * size.megapixels)
    rows = 40e-6 * count_pairs(size.frames) * options.per_pair
    return Cost(own.seconds, TORCH_MB + own.megabytes + min(rows, 4096), disk=_source_bytes(size, options) + NOTES)


def _source(size: Size, source: MatchSource, megabytes: float) -> Cost:
    """The work of a source itself. ``megabytes`` is the guess for sources whose memory has not been measured."""
    if isinstance(source, CotrackerMatches):
        return source_cost(source, size)
    if isinstance(source, QuickMatches):
        return _quick_source(size, source)
    return source.cost(size, megabytes)


def _quick_source(size: Size, source: QuickMatches) -> Cost:
    """``quick`` in each temporal window of the long tracks, without the memory of torch itself."""
    preset = WalkPreset(flow=Dis(quality="lean"), features=source.features)
    windows, frame = sliding_windows(size.frames, SPAN_FRAMES), (size.height, size.width)
    one = _quick(Size(len(windows[0]), *preset.tracked_size(frame)), preset, source.tracks_in(frame))
    return Cost(len(windows) * one.seconds, one.megabytes - TORCH_MB)


def _source_bytes(size: Size, options: SparseOptions) -> float:
    pairs = count_pairs(size.frames)
    return min(pairs * min(options.per_pair, size.pixels) * ROW, 512e6) + 24 * pairs


def matches(size: Size, preset: ModelPreset) -> Cost:
    """The filter and the table."""
    seconds = _pairs(size, preset) * size.megapixels * (0.45 if preset.matches.chain else 0.15)
    host = _pairs(size, preset) * (0.015 + 0.04 * size.megapixels)
    table = table_bytes(size, preset)
    return Cost(seconds, TORCH_MB + 800 * size.megapixels + 2 * table / 1e6, single=host, disk=table + 4 * NOTES)


def _pairs(size: Size, preset: ModelPreset) -> int:
    return count_pairs(size.frames, preset.flow.gaps if preset.flow else "all")


def table_bytes(size: Size, preset: ModelPreset) -> float:
    """Bytes of a preset's table of matches, at most."""
    rows = _pairs(size, preset) * min(preset.matches.per_pair, size.pixels) * ROW if preset.flow else 0.0
    rows += len(preset.sparse.sources) * _source_bytes(size, preset.sparse)
    return min(rows, preset.matches.budget_mb * 1e6)


def _fitted(size: Size, preset: ModelPreset) -> Size:
    """The size at which a model sees the video. Every frame is assumed to be a key frame."""
    return Size(size.frames, *preset.fitted_size((size.height, size.width)))


def source_tracks(size: Size, source: MatchSource) -> Cost:
    """The whole tracks of one source, which are in memory twice while they are joined."""
    own, disk = _source(size, source, TRAINED_MB if source.needs_device else 0), _tracks_bytes(size, source)
    return Cost(own.seconds, TORCH_MB + own.megabytes + 2 * disk / 1e6, disk=disk + NOTES)


def _tracks_bytes(size: Size, source: MatchSource) -> float:
    """Of the grids that a tracker follows. A file is assumed to have one grid of 100 x 100 points."""
    if isinstance(source, QuickMatches):
        return 13 * size.frames * source.tracks_in((size.height, size.width)) * max(1, size.frames / SPAN_FRAMES)
    grids = math.ceil(size.frames / getattr(source, "query_stride", size.frames))
    return 13 * size.frames * grids * getattr(source, "grid", 100) ** 2


def filtering(size: Size, preset: ModelPreset) -> Cost:
    """The checks before long tracks, and their masks of one bit per pixel and flow."""
    pairs = min(_pairs(size, preset), count_pairs(size.frames, POWERS)) if preset.stored_flows else 0
    tracks = sum(_tracks_bytes(size, source) for source in preset.track_sources.values())
    masks = pairs * size.pixels / 8 + tracks / 13
    memory = TORCH_MB + 800 * size.megapixels + (masks + tracks) / 1e6
    return Cost(0.4 * pairs * size.megapixels + 2e-7 * tracks, memory, single=0.003 * pairs, disk=masks + NOTES)


def long_tracks(size: Size, preset: ModelPreset) -> Cost:
    """Their networks and their chaining in one job."""
    first, then = networks(size, preset), chaining(size, preset)
    memory = first.megabytes + then.megabytes - TORCH_MB
    return then._replace(seconds=first.seconds + then.seconds, host=then.seconds, megabytes=memory)


def networks(size: Size, preset: ModelPreset) -> Cost:
    """ResNet and DINOv2 of long tracks."""
    pixels, seconds, memory, disk = size.frames * _fitted(size, preset).megapixels, 0.0, 0.0, 0.0
    if isinstance(preset.track_features, ResNet):
        seconds, memory, disk = 0.7 * pixels, 7 * pixels, 7e6 * pixels
    if search := preset.semantic_search:
        seconds += search.seconds(size)
        memory += search.megabytes(size)
        disk += search.disk(size)
    return Cost(seconds, TORCH_MB + memory, single=0.1 * pixels, disk=disk)


def chaining(size: Size, preset: ModelPreset) -> Cost:
    """The rest of long tracks. Two windows of flows are in memory at a time."""
    disk, size = _long_tracks_bytes(size, preset), _fitted(size, preset)
    span, seconds, memory = min(size.frames, SPAN_FRAMES), 0.0, 0.0
    if preset.has_cheap_flow:
        seconds, memory = _live_flows(size._replace(frames=span), WalkPreset(flow=preset.flow))
        seconds *= size.frames / span
    elif preset.flow:
        memory = min(HELD_MB, 4 * size.megapixels * count_pairs(span, POWERS))
    memory *= min(2, size.frames / span)
    memory += filtering(size, preset).disk / 1e6  # its masks
    positions, single = preset.long_tracks.per_frame * size.frames * span, 0.0
    if preset.track_features is not None:  # the discriminant features, and the searches for lost tracks
        single = (0.06 * size.frames + 1e-5 * positions * (size.frames > JOINED_ABOVE)) * size.megapixels
        memory += 7 * (size.frames + min(size.frames, 32)) * size.megapixels
    if preset.flow and preset.long_tracks.selected:  # the selection, as if the camera stood still
        sampled = preset.long_tracks.selected * span * len(sliding_windows(size.frames, SPAN_FRAMES))
        single += 1e-4 * min(positions, sampled)
    return Cost(seconds + 2e-5 * positions, TORCH_MB + 300 + memory + 3 * disk / 1e6, single=single, disk=disk)


def _long_tracks_bytes(size: Size, preset: ModelPreset) -> float:
    """The size of the long tracks, of the luma and features that are stored with them, and of DINOv2's key frames."""
    per_track = LONG_TRACK_POSITION * min(size.frames, SPAN_FRAMES) + LONG_TRACK
    per_pixel = LUMA_AND_FEATURES if preset.track_features else LUMA
    per_frame = preset.long_tracks.per_frame * per_track + _fitted(size, preset).pixels * per_pixel
    return size.frames * per_frame + (preset.semantic_search.disk(size) if preset.semantic_search else 0) + NOTES


# -------------------------------------------------------------------------------------------------- optimisation


def optimize(size: Size, preset: ModelPreset) -> Cost:
    """All training steps of one model. Its GPU memory is that of the plain step, to which any fit may fall back."""
    step, chosen = preset.model.step_cost(size), preset.optimize
    step_on_gpu = STEP_ON_GPU_MB + STEP_ON_GPU_FACTOR * step.megabytes
    if preset.long_tracks:
        (steps, batch), tracks = preset.work(size.frames), _long_tracks_bytes(size, preset)
        size = _fitted(size, preset)
        more = batch / preset.model.batch * (0.3 if preset.model.has_rays else 1)  # few of its steps trace rays
        seconds = min(steps * more * (0.004 + step.seconds), chosen.max_seconds or math.inf)
        data = 200 + 4 * tracks / 1e6 + 5 * size.frames * size.megapixels
        disk = preset.model.disk(size) + tracks + 300 * steps / chosen.log_every
        memory, single = TORCH_MB + step.megabytes + data, 0.2 * size.frames * size.megapixels
        return Cost(seconds, memory, single=single, disk=disk, gpu_megabytes=step_on_gpu + data)
    seconds = min(chosen.steps * (0.004 + step.seconds), chosen.max_seconds or math.inf)
    table, disk = table_bytes(size, preset) / 1e6, preset.model.disk(size) + 300 * chosen.steps / chosen.log_every
    on_gpu = step_on_gpu + table * ROW_ON_GPU / ROW + 3 * size.frames * size.megapixels
    return Cost(seconds, TORCH_MB + step.megabytes + 3 * table, disk=disk, gpu_megabytes=on_gpu)


def compiled_fit(size: Size, preset: ModelPreset) -> float | None:
    """The seconds of a compiled fit of OmniMotion or CaDeX++ on an H200; None for other fits, which are not measured.

    Smaller steps than the published ones count as much as those, since they need about as many launches.
    """
    model, chosen = preset.model, preset.optimize
    if preset.long_tracks or model.kind not in COMPILED_STEP or not chosen.compiles_on_cuda:
        return None
    if chosen.precision != "auto":
        return None
    larger = max(1.0, model.step_cost(size).seconds / type(model)().step_cost(size).seconds)
    return COMPILING + min(chosen.steps * larger * COMPILED_STEP[model.kind], chosen.max_seconds or math.inf)


def windows(size: Size, preset: ModelPreset) -> tuple[Size, int]:
    """The size of a video's temporal windows and their number, if it has no cuts. A short video is one."""
    found = windows_of(size.frames, preset.window_frames) if preset.in_windows(size.frames) else [range(size.frames)]
    return size._replace(frames=max(map(len, found))), len(found)


def tracks_in_windows(size: Size, preset: ModelPreset, points: int) -> Cost:
    """Tracking through the models of all windows, with the search for lost points between them."""
    window, count = windows(size, preset)
    one = _tracking(window, preset, points)
    memory = one.megabytes + 400 + 2 * optimize(window, preset).disk / 1e6 + 60e-6 * size.frames * points
    cost = Cost(count * one.seconds, memory, disk=tracks(size, preset, points).disk, host=count * one.host)
    if preset.windows.align:
        cost = _with_sweeps(cost, size, points)
    return cost


def _with_sweeps(cost: Cost, size: Size, points: int) -> Cost:
    """The ``cost`` with that of the sweeps which find points where they enter a temporal window."""
    per_frame = 0.06 * math.ceil(points / POINTS_PER_SWEEP) + 1e-3 * points
    state = 0.08 * min(points, POINTS_AT_ONCE) + 40e-6 * size.frames * min(points, POINTS_AT_ONCE)
    return cost._replace(single=cost.single + size.frames * per_frame, megabytes=cost.megabytes + state)


def pseudo_depth(size: Size, preset: ModelPreset) -> Cost:
    """Small pictures of a model's depth; see :mod:`everypoint.motion.inference.readout`."""
    size = _fitted(size, preset)
    rays = preset.model.has_rays and not preset.long_tracks  # else it has depth maps
    cells = size.frames * size.pixels * min(1.0, (96 if rays else 256) / max(size.height, size.width)) ** 2
    each = preset.model.step_cost(size).seconds / preset.model.batch / 8 if rays else 2e-7
    return Cost(each * cells, TORCH_MB + 300 + 2 * preset.model.disk(size) / 1e6, disk=cells + NOTES)


# -------------------------------------------------------------------------------------------------------- tracks


def tracks(size: Size, preset: Preset, points: int) -> Cost:
    """Tracking of ``points`` queries, with the semantic search."""
    height, width = preset.tracked_size((size.height, size.width))
    cost = _tracking(size._replace(height=height, width=width), preset, points)
    search = preset.semantic_search  # a model has stored DINOv2's features
    if search and isinstance(preset, WalkPreset) and preset.has_semantic_search((size.height, size.width)):
        frames = min(2 * size.frames, KEPT_WINDOWS * STEP_FRAMES)  # a frame lies in two steps at most
        held = search.megabytes(size._replace(frames=frames))
        cost = cost._replace(seconds=cost.seconds + search.seconds(size), megabytes=cost.megabytes + held)
    return cost._replace(disk=points * (size.frames * (IN_TABLE + IN_CSV) + 44) + NOTES)


def dense(size: Size, preset: Preset, model_cells: float) -> Cost:
    """Tracking every pixel of one frame. A model tracks ``model_cells`` points, and other presets cells of 2 px."""
    grid = tracks(size, preset, 1000)  # which corrects the flows, or else stands for loading the model
    if preset.fits_model or preset.reads_checkpoint:
        positions, each = size.frames * model_cells, 5e-4
        if isinstance(preset, ModelPreset) and preset.long_tracks:
            each = 1e-4 if preset.model.has_rays else 3e-5
        memory = tracks(size, preset, POINTS_AT_ONCE).megabytes + DENSE_PEAK_BYTES * positions / 1e6
        return grid._replace(seconds=each * positions, host=0.0, megabytes=memory, disk=IN_DENSE_OF_MODEL * positions)
    positions = size.frames * math.prod(preset.tracked_size((size.height, size.width))) / 4
    seconds, memory = grid.seconds + 3e-6 * positions, grid.megabytes + 100e-6 * positions
    return grid._replace(seconds=seconds, megabytes=memory, disk=IN_DENSE * positions)


def _tracking(size: Size, preset: Preset, points: int) -> Cost:
    if own := preset.tracking_cost(size, points):
        return own
    if preset.grows and size.frames > longest_single_step(size.pixels):
        parts = (size.frames - LAG_FRAMES) / (STEP_FRAMES - LAG_FRAMES)
        swept = max(1, min(points, SWEPT_POINTS_AT_ONCE))
        one = _tracking(size._replace(frames=STEP_FRAMES), preset, swept)
        steps = 3 * one.megabytes - 2 * TORCH_MB  # the step before is still open while the next one is read ahead
        frames = min(2 * STEP_MB, 3 * size.frames * size.megapixels)  # a slow video has more than its key frames
        whole = steps + frames + SWEPT_POINT_MB * swept + 60e-6 * size.frames * points  # with their state and tracks
        return one.repeated(parts * math.ceil(max(1, points) / swept))._replace(megabytes=whole)
    if isinstance(preset, WalkPreset) and preset.alltracker is not None:
        walk = _tracking(size, preset.model_copy(update={"alltracker": None}), points)
        seconds = walk.seconds + TRAINED * size.frames * size.megapixels
        return walk._replace(seconds=seconds, megabytes=walk.megabytes + TRAINED_MB, start=START_TORCH)
    if isinstance(preset, WalkPreset):
        return _quick(size, preset, points)
    video, (flows, memory) = 4 * size.frames * size.megapixels, _live_flows(size, preset)
    carried = size.frames * points
    if isinstance(preset, ModelPreset) and preset.long_tracks:
        video = 4 * size.frames * _fitted(size, preset).megapixels
        refinement = 4e-4 * carried if preset.refine else 2e-4 * carried  # else the vote on visibility
        return Cost(
            1e-4 * carried + refinement,
            TORCH_MB + 400 + video + 3 * _long_tracks_bytes(size, preset) / 1e6 + 1e-4 * carried,
            host=refinement,
        )
    if isinstance(preset, ModelPreset):
        return Cost(5e-4 * carried, TORCH_MB + 300 + 0.05 * points)
    each = 4e-4 if isinstance(preset, DraftPreset) else 3e-5  # patches that are aligned, flows that are added
    return Cost(each * carried + flows, PLAIN_MB + video + memory, START)


def _quick(size: Size, preset: WalkPreset, points: int) -> Cost:
    """One step of the tracker ``walk``."""
    video, carried = 4 * size.frames * size.megapixels, size.frames * points
    flows, memory = _live_flows(size, preset)
    support = SUPPORT_POINTS * math.ceil(size.frames / SUPPORT_EVERY_FRAMES) * min(size.frames, 3 * SUPPORT_SPAN_FRAMES)
    memory += TORCH_MB + 200 + video + 13 * support / 2**20 + 200e-6 * size.frames * min(points, POINTS_AT_ONCE)
    memory += (0.09 + 0.003 * size.frames) * min(points, 1600)
    seconds = host = flows + 1e-3 * carried
    if preset.features is not None:
        seconds += 2 * preset.features.cost(size).seconds
        memory += 2 * preset.features.disk(size) / 1e6
    return Cost(seconds, memory, START_TORCH, 1e-4 * carried + 1.5e-5 * support, host=host)


def live_pairs(size: Size, preset: Preset) -> int:
    """Pairs whose flows a preset computes while it tracks."""
    return count_pairs(size.frames, preset.live_flow.gaps) if preset.live_flow else 0


def _live_flows(size: Size, preset: Preset) -> tuple[float, float]:
    """Core seconds and MB of the flows that are computed while a preset tracks."""
    if preset.live_flow is None:
        return 0.0, 0.0
    seconds, megabytes = preset.live_flow.cost_in_memory(size)
    again = (SWEEPS - 1) * max(0.0, 1 - HELD_MB / megabytes)
    return seconds * (1 + again), min(megabytes, HELD_MB)


def reads_windows(preset: Preset) -> bool:
    """Whether the tracker of a preset needs only some frames of a long video at a time."""
    return preset.reads_on_demand or preset.grows
