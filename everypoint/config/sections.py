"""Sections of the user's file, ``FramesOptions`` ... ``ReportOptions``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Literal, Self

from pydantic import Field, PositiveFloat, PositiveInt, model_validator

from everypoint.config.base import Distinct, Options, Seconds
from everypoint.errors import ConfigError

GRID_SIDE = 32  # points, unless queries.grid is set
STORED_MB = 500.0  # of frames at working size, above which a video is read in windows
OVERLAY_PX = 960


class FramesOptions(Options):
    """Which frames of a video are used, and at which size."""

    start: Annotated[int, Field(ge=0)] = Field(0, description="First frame to use; the video starts with frame 0.")
    max_frames: PositiveInt | None = Field(None, description="Use at most this many frames. null: all.")
    stride: PositiveInt = Field(1, description="Use every n-th frame.")
    start_time: Seconds | None = Field(
        None, description="Begin at this second, or at a time such as 1:30; `start` then counts from there."
    )
    end_time: Seconds | None = Field(None, description="End before this second. null: at the end.")
    clock: Literal["auto", "exif", "names", "day-month", "month-day", "year-month", "wrap", "none"] = Field(
        "auto", description="What gives photos their order and times, and joined files their gaps (docs/clips.md)."
    )
    channel: Annotated[int, Field(ge=0)] | None = Field(
        None, description="The channel of a TIFF stack to track, from 0. null: the first, or all three colours."
    )
    plane: Annotated[int, Field(ge=0)] | None = Field(
        None, description="The focal plane of a TIFF stack to track, from 0. null: the first."
    )
    max_side: PositiveInt | None = Field(
        854, description="Shrink frames whose longer side has more pixels than this. null: never."
    )
    resize: tuple[PositiveInt, PositiveInt] | None = Field(
        None,
        description="Exact frame size [height, width] instead, such as [256, 256] as in TAP-Vid's paper. "
        "Trackers then never see the original frames.",
    )
    on_cut: Literal["warn", "split", "ignore"] = Field(
        "warn",
        description="What happens at a cut. warn: tracks end there, with a warning; split: each shot becomes a video; "
        "ignore: cuts are not searched.",
    )
    cut_threshold: Annotated[float, Field(ge=0, le=1)] = Field(
        0.5, description="From 0 (every change is a cut) to 1 (none is)."
    )


class QueryOptions(Options):
    """Which points are tracked in videos without a file of queries."""

    grid: PositiveInt | None = Field(
        None,
        description="Track a regular grid with this many points along the longer side. null: 32, but no grid in a "
        "video with ground truth.",
    )
    beside_truth: bool = Field(
        True,
        description="If `grid`, `query_frame`, `refill`, `random` or `every` is set, videos with ground truth get "
        "these points too. They are not scored.",
    )
    query_frame: Annotated[int, Field(ge=0)] = Field(
        0, description="Frame in which the grid lies, counted among the used frames."
    )
    mask: Literal["auto", "ignore"] = Field(
        "auto", description="auto: if the video has a mask or objects, only points inside them; ignore: all points."
    )
    refill: bool = Field(False, description="Start new points wherever a part of a frame has no visible one.")
    max_points: PositiveInt = Field(5000, description="Number of points at which the grid stops to refill.")
    random: Annotated[int, Field(ge=0, le=10**6)] = Field(
        0, description="Track this many random points in random frames, instead of the grid."
    )
    moving: Annotated[float, Field(ge=0, le=1)] = Field(
        0.0, description="Share of the random points that are drawn from what moves. The others lie anywhere."
    )
    every: PositiveInt | None = Field(None, description="Start a new grid every n frames. null: only one.")
    horizon: Annotated[int, Field(ge=2, le=128)] | None = Field(
        None,
        description="Follow each point forwards through this many frames, including its own, and store only these. "
        "Needs shards. null: through all frames.",
    )

    @model_validator(mode="after")
    def _is_consistent(self) -> Self:
        if self.moving and not self.random:
            raise ValueError("moving is a share of the random points, so set random too")
        if self.random and self.every:
            raise ValueError("every repeats the grid, and random replaces it; set one of them")
        if self.refill and (self.random or self.every or self.horizon):
            raise ValueError("refill cannot be combined with random, every or horizon")
        return self

    @property
    def grid_side(self) -> int:
        """The number of points along the grid's longer side."""
        return self.grid or GRID_SIDE

    @property
    def adds_to_truth(self) -> bool:
        """Whether a video with ground truth gets these points too. A horizon would cut its scored tracks."""
        is_set = self.grid or self.query_frame or self.refill or self.random or self.every
        return bool(is_set) and self.beside_truth and not self.horizon


def ignored_beside_random(queries: Mapping[str, Any]) -> list[str]:
    """The options of the grid that some keys of the section ``queries`` change, although ``random`` replaces it."""
    names = ("grid", "query_frame", "max_points") if queries.get("random") else ()
    defaults = {name: QueryOptions.model_fields[name].default for name in names} | {"grid": GRID_SIDE}
    return [name for name in names if queries.get(name) not in (None, defaults[name])]


def refuse_ignored_queries(queries: Mapping[str, Any], source: str) -> None:
    """Raise :class:`ConfigError` for the first option of :func:`ignored_beside_random`."""
    if names := ignored_beside_random(queries):
        raise ConfigError(f"{source}: {names[0]} belongs to the grid, and random replaces it", cure="set one of them")


class DenseOptions(Options):
    """Which frames have every pixel tracked."""

    frames: Distinct[Annotated[int, Field(ge=0)]] | None = Field(
        None,
        description="Track every pixel of these frames, counted among the used frames, through the whole video: [0]. "
        "Each takes about half a byte per pixel and frame, or 4 to 5 with a motion model's depth. null: none.",
    )
    cell: PositiveInt = Field(
        1, description="Motion models track the centre of each square of so many pixels. 8 is 64 times less work."
    )
    methods: Distinct[str] | None = Field(None, description="Those of `methods` that do so. Null: all that can.")


class EvaluateOptions(Options):
    """How tracks are compared with ground truth."""

    query_modes: Distinct[Literal["first", "strided"]] = Field(
        ("strided",),
        description="Queries of TAP-Vid. first: where a point is first visible; strided: every few frames.",
    )
    query_stride: PositiveInt = Field(5, description="Frames between strided queries.")
    protocol: Literal["auto", "tapvid"] = Field(
        "auto",
        description="auto: a data set's own queries and metrics, unless the two options above are changed. "
        "tapvid: always those of TAP-Vid.",
    )

    @property
    def is_default(self) -> bool:
        """Whether a data set is scored by its own protocol."""
        return self.depends() == EvaluateOptions.model_validate({}).depends()


class PaintOptions(Options):
    """How paint follows its surface."""

    warp: Literal["auto", "planar", "free"] = Field(
        "auto", description="Of each piece. planar: a homography; free: a smooth spline; auto: the stiffest that fits."
    )
    shading: bool = Field(True, description="Paint takes the shadows and highlights that fall on its surface.")
    methods: Distinct[str] | None = Field(None, description="Those of `methods` that propagate. Null: all that can.")
    mask_method: Literal["motion", "sam2", "auto"] = Field(
        "auto",
        description="What carries a mask. motion: the preset; sam2: SAM 2, which is more accurate; "
        "auto: SAM 2 if it is available and the mask has up to 10 objects.",
    )

    @property
    def segments(self) -> bool:
        """Whether SAM 2 may carry masks."""
        return self.mask_method != "motion"


class OverlayOptions(Options):
    """How overlays are drawn."""

    enabled: bool = Field(True, description="Draw the tracks on the videos.")
    max_points: PositiveInt = Field(1024, description="Draw at most this many tracks, chosen evenly.")
    trail: Annotated[int, Field(ge=0)] = Field(12, description="Length of the trails in frames. 0: none.")
    stabilise: bool | None = Field(
        None, description="Leave the motion of the camera out of the trails. Null: only in trails.mp4."
    )
    max_side: PositiveInt | None = Field(
        None,
        description="Longer side of the overlay videos in pixels, at most; the video is read again if the tracked "
        f"frames are smaller. Null: the tracked frames, doubled if they are small, up to {OVERLAY_PX} px.",
    )

    @property
    def longest_side(self) -> int:
        """The limit of the longer side, in pixels."""
        return self.max_side or OVERLAY_PX


class ReportOptions(Options):
    """Contents of the report."""

    title: str = Field("everypoint", description="Heading of the report.")
    max_video_mb: PositiveFloat = Field(
        20.0, description="Megabytes of the page that one video may take. Longer ones show fewer frames per second."
    )


class ResourceOptions(Options):
    """The options for jobs that tracking and the training of PIPs++ share."""

    minutes: PositiveFloat = Field(
        10.0,
        description="Flows and features are computed in jobs of about this many minutes on a GPU. If you change it, "
        "they are computed again.",
    )
    speed: PositiveFloat = Field(
        1.0,
        description="Speed of your machines relative to a Xeon at 2 GHz. 2: jobs request half of the time.",
    )
    memory: PositiveFloat = Field(1.0, description="Factor on the memory that jobs request.")
    per_gpu: PositiveInt = Field(
        1,
        description="Jobs that share one GPU. Under SLURM, so many fits or shards are submitted as one job. "
        "On one machine, also start Snakemake with --resources gpu=N, where N is this number times your GPUs.",
    )


class JobsOptions(ResourceOptions):
    """How work is split into jobs, and the resources each job requests. Results do not depend on it."""

    group_minutes: Annotated[float, Field(ge=0)] = Field(
        10.0,
        description="On a cluster, successive jobs of a video that need no GPU share a submission if one core takes "
        "less than this for all of them. 0: every job has its own.",
    )
    frames_mb: Annotated[float, Field(ge=0)] = Field(
        STORED_MB,
        description="Store the frames of a video if they take at most this many megabytes. Longer videos are decoded "
        "again whenever they are needed, unless a preset needs all frames at once.",
    )
