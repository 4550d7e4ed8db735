"""Time and memory of CoTracker. They depend on frames and points alone, because it resizes every video to 512x384.

The constants were measured with the package's offline model of version 3 and synthetic weights.
"""

import math

from everypoint.config.cost import Cost, Size
from everypoint.config.matches import CotrackerMatches, CotrackerOptions

SUPPORT_POINTS = 36  # that every call tracks besides the queries
ENCODER_FRAMES = 8  # that the offline model encodes at once; its own default of 200 would need 16 GB
ONLINE_WINDOW_FRAMES = 16
FRAME_SECONDS, POINT_SECONDS = 1.3, 0.008  # per call and frame; the second also per point
ENCODER_MB, FRAME_MB, POINT_MB = 82.0, 22.0, 0.076  # per frame in the encoder, per frame, and per frame and point


def call_megabytes(options: CotrackerOptions, frames: int, points: int) -> float:
    """The peak memory of tracking so many points, of which ``points_at_once`` share a call."""
    in_memory = min(frames, ONLINE_WINDOW_FRAMES) if options.model.endswith("online") else frames
    in_encoder = in_transformer = min(frames, ONLINE_WINDOW_FRAMES)  # also in CoTracker2, which holds all frames
    if options.model == "cotracker3-offline":
        in_encoder, in_transformer = min(frames, ENCODER_FRAMES), frames
    tracked = min(points, options.points_at_once) + SUPPORT_POINTS
    return ENCODER_MB * in_encoder + FRAME_MB * in_memory + POINT_MB * in_transformer * tracked


def tracking_cost(options: CotrackerOptions, frames: int, points: int) -> Cost:
    """Tracking queries to both ends of a video, without the memory of the process itself."""
    calls = math.ceil(points / options.points_at_once)
    passes = 1 if options.model == "cotracker3-offline" else 4  # two directions, in windows that overlap by half
    per_frame = calls * FRAME_SECONDS + (points + calls * SUPPORT_POINTS) * POINT_SECONDS
    return Cost(passes * frames * per_frame, call_megabytes(options, frames, points))


def source_cost(options: CotrackerMatches, size: Size) -> Cost:
    """The same for all grids of the source. The cycle check tracks each group of grids back from both ends."""
    shorter, longer = sorted((size.height, size.width))
    per_grid = options.grid * max(1, round(options.grid * shorter / longer))
    grids = math.ceil(size.frames / options.query_stride)
    per_group = min(grids, max(1, options.points_at_once // per_grid))
    group = tracking_cost(options, size.frames, per_group * per_grid)
    return group._replace(seconds=3 * math.ceil(grids / per_group) * group.seconds)
