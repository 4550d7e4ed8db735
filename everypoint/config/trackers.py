"""Presets: a tracker with all that it needs. The key ``tracker`` chooses the class, which has only its own keys."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Literal

from pydantic import Field, PositiveFloat, model_validator

from everypoint.config.base import Options, Runtime
from everypoint.config.cost import LIVE_POINTS_PER_PASS, PLAIN_MB, START, TORCH_MB, Cost, Size
from everypoint.config.cotracker_cost import tracking_cost
from everypoint.config.depth import Depth, DepthFiles, DepthMethod
from everypoint.config.features import FeatureMethod, Features, RaftEncoder, ResNet
from everypoint.config.flow import Dis, Flow, FlowMethod, Raft, gaps_within
from everypoint.config.matches import CotrackerOptions, MatchOptions, MatchSource, SparseOptions
from everypoint.config.models import Cadex, MotionModel
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.published import PublishedOptions
from everypoint.config.tracking.appearance import AppearanceOptions
from everypoint.config.tracking.draft import DraftOptions
from everypoint.config.tracking.long_tracks import MOST_FRAMES, LongTrackOptions
from everypoint.config.tracking.semantic import MIN_SIDE_PX, SMALL_FRAME_PX, SemanticOptions
from everypoint.config.trained.alltracker import AllTrackerOptions
from everypoint.config.trained.pips import PipsOptions
from everypoint.config.trained.plugin import PluginOptions
from everypoint.config.windows import FAST, PUBLISHED, WindowOptions

PIXELS = 2**18  # of the frames in which points are followed by flows, at least
LARGEST = 3.0  # factor by which their sides grow for trackers without a model; quick gains nothing from more
LARGEST_FOR_MODELS = 4.0  # the same for motion models, which need it on frames of 128x128
SMALLEST = 1.25  # factor that is worth its time
TRAINED, TRAINED_MB = 60.0, 2500  # core seconds per frame of a megapixel, and memory of a trained tracker


def enlarged_size(size: tuple[int, int], largest: float = LARGEST) -> tuple[int, int]:
    """The size (H, W) at which our own trackers and models see frames of ``size``, at most ``largest`` times it.

    Their cells of features, templates and thresholds are in pixels, and too coarse for small frames.

    >>> [enlarged_size(size) for size in ((480, 854), (256, 256), (100, 120))]
    [(480, 854), (512, 512), (300, 360)]
    """
    factor = min(largest, math.sqrt(PIXELS / (size[0] * size[1])))
    return size if factor < SMALLEST else (round(factor * size[0]), round(factor * size[1]))


class Preset(Options):
    """A named method: what tracks, and from what.

    ``implementation`` is the module whose function ``open_tracker(preset, inputs, device)`` returns the tracker.
    """

    description: Runtime[str] = Field("", description="One sentence for the report and the documentation.")
    tracker: str
    implementation: ClassVar[str]
    follows_all: ClassVar[bool] = False  # whether all pixels of a frame take no longer than one
    fits_model: ClassVar[bool] = False  # whether it trains a motion model per video
    reads_checkpoint: ClassVar[bool] = False  # whether it tracks with a model that the user has imported
    reads_on_demand: ClassVar[bool] = False  # whether it reads frames one at a time, and can track any range of them
    visibility_note: ClassVar[str] = ""  # what readers of the tracks must know about their visibility

    @property
    def needs_device(self) -> bool:
        """Whether the tracker runs a network or a model."""
        return True

    @property
    def uses_torch(self) -> bool:
        """Whether it can use a GPU, even if it would not keep one busy."""
        return self.needs_device

    @property
    def is_causal(self) -> bool:
        """Whether it can answer each frame as it arrives; see :mod:`everypoint.trackers.causal`."""
        return False

    @property
    def has_dense(self) -> bool:
        """Whether it can track every pixel."""
        return self.propagates or self.reads_checkpoint

    @property
    def propagates(self) -> bool:
        """Whether it can carry masks and paint, for which it needs a motion model or dense tracks."""
        return self.follows_all or self.fits_model or self.grows

    @property
    def grows(self) -> bool:
        """Whether it can track window by window: it follows points along several flows, computed on the way."""
        return False

    def tracking_cost(self, size: Size, points: int) -> Cost | None:
        """The cost of its job. None: :mod:`.jobs.costs` adds it up from its flows, features and model."""
        return None

    @property
    def live_flow(self) -> FlowMethod | None:
        """Flows that the tracker computes itself, in memory: cheap ones that nothing else reads."""
        return None

    def tracked_size(self, size: tuple[int, int]) -> tuple[int, int]:
        """The size (H, W) at which points are followed through frames of ``size``."""
        return size

    def in_windows(self, frames: int) -> bool:
        """Whether a video of so many frames gets one motion model per temporal window."""
        return False

    @property
    def stored_flows(self) -> dict[str, FlowMethod]:
        """Flows that jobs of their own compute, by the name under which the tracker reads them."""
        return {}

    @property
    def feature_maps(self) -> FeatureMethod | None:
        """Feature maps that judge appearances, computed by a job of their own."""
        return None

    @property
    def semantic_search(self) -> SemanticOptions | None:
        """The option ``semantic``, if the other options give it an effect."""
        return None

    @property
    def learner(self) -> tuple[AppearanceOptions, ResNet] | None:
        """The options and the backbone with which it learns the appearance of labelled points, if it does."""
        return None

    @property
    def uses_key_frames(self) -> bool:
        """Whether its expensive steps run on key frames alone, so that its time depends on how much moves."""
        return False

    def weights_used(self) -> Iterator[tuple[str, str]]:
        return (used for used in super().weights_used() if used[0] != "semantic" or self.semantic_search)


class FlowPreset(Preset):
    """What trackers that need nothing but optical flow have in common."""

    flow: Flow = Field(Dis(), description="Optical flow. `dis` is computed while tracking and not stored.")

    @property
    def needs_device(self) -> bool:
        return False

    @property
    def live_flow(self) -> FlowMethod | None:
        return self.flow if self.flow.is_cheap else None

    @property
    def stored_flows(self) -> dict[str, FlowMethod]:
        return {} if self.live_flow else {"flow": self.flow}


class ChainPreset(FlowPreset):
    """Adjacent flows added up. Once a check fails the point counts as occluded for good."""

    tracker: Literal["chain"] = "chain"
    implementation: ClassVar[str] = "everypoint.trackers.chain"

    flow: Flow = Field(Dis(gaps=(1,)), description="Optical flow between neighbouring frames.")
    cycle_threshold: PositiveFloat = Field(
        3.0, description="A flow whose forward-backward error exceeds this many pixels counts as occluded."
    )

    @model_validator(mode="after")
    def _has_neighbours(self) -> ChainPreset:
        return _needs_neighbours(self, self.flow)


class WalkPreset(FlowPreset):
    """Flow chaining, template alignment and further sources propose positions, and trained networks select one."""

    tracker: Literal["walk"] = "walk"
    implementation: ClassVar[str] = "everypoint.trackers.quick.step_tracker"

    features: Features | None = Field(
        None,
        description="Appearance features, which check tracks and find lost points. Null: none, and no download.",
    )
    semantic: SemanticOptions | None = Field(
        None, description="Search lost points with DINOv2. Needs `features`. Null: do not."
    )
    semantic_everywhere: bool = Field(
        False,
        description="False: search with DINOv2 only in frames of at least 84,000 pixels, and only in videos that are "
        "short enough to be tracked at once.",
    )
    appearance: AppearanceOptions | None = Field(
        AppearanceOptions(),
        description="Learn the appearance of corrected points once one of them is labelled in three frames. Needs "
        "`resnet` as `features`. Null: only track between the labels.",
    )
    alltracker: AllTrackerOptions | None = Field(
        None, description="AllTracker, whose tracks are further candidates of the selection. Null: none."
    )
    focus: bool = Field(
        False,
        description="Track only the region in which the frames change if that is small, and in long videos skip the "
        "stretches in which template alignment alone is certain. Needs a cheap flow such as `dis`.",
    )
    every_frame: bool = Field(
        False, description="With `focus`: make every frame a key frame, instead of choosing them by motion."
    )

    @model_validator(mode="after")
    def _has_neighbours(self) -> WalkPreset:
        return _needs_neighbours(self, self.flow)

    @property
    def semantic_search(self) -> SemanticOptions | None:
        return self.semantic if self.features else None

    @property
    def learner(self) -> tuple[AppearanceOptions, ResNet] | None:
        return (self.appearance, self.features) if self.appearance and isinstance(self.features, ResNet) else None

    def has_semantic_search(self, size: tuple[int, int]) -> bool:
        """Whether DINOv2 searches lost points in a video whose frames have the ``size`` (H, W)."""
        is_large = size[0] * size[1] >= SMALL_FRAME_PX
        return bool(self.semantic_search) and min(size) >= MIN_SIDE_PX and (is_large or self.semantic_everywhere)

    @property
    def focuses(self) -> bool:
        """Whether it may track within a region of the frames."""
        return bool(self.live_flow and self.focus)

    @property
    def uses_key_frames(self) -> bool:
        return self.focuses and not self.every_frame

    @property
    def needs_device(self) -> bool:
        large = None if isinstance(self.features, ResNet) else self.features  # the flows take longer than ResNet
        return large is not None or self.alltracker is not None

    @property
    def uses_torch(self) -> bool:
        return True

    @property
    def grows(self) -> bool:
        return self.live_flow is not None

    def tracked_size(self, size: tuple[int, int]) -> tuple[int, int]:
        """Small frames are enlarged, unless the flows are stored."""
        return size if self.live_flow is None else enlarged_size(size)


class ModelPreset(Preset):
    """A motion model per video, fitted to long tracks or to a table of matches."""

    tracker: Literal["model"] = "model"
    implementation: ClassVar[str] = "everypoint.motion.inference.tracker"
    fits_model: ClassVar[bool] = True

    faster: Runtime[str] = Field("", description="The preset that a run suggests if this one would take hours.")
    source: Runtime[str | None] = Field(
        None,
        description="quick: learn from the tracks of `quick` too. cotracker: learn from CoTracker's tracks instead of "
        "flows, checked by cycle consistency and DINOv2. The name of a plug-in: learn from its tracks. "
        "This sets `flow`, `features` and `sparse`, which further keys can change again.",
    )
    flow: Flow | None = Field(Raft(), description="Optical flow. Null: matches come from `sparse` alone.")
    features: Features | None = Field(RaftEncoder(), description="Appearance features. Null: none.")
    depth: Depth | None = Field(None, description="A depth prior. Null: none.")
    long_tracks: LongTrackOptions | None = Field(
        None,
        description="Learn from long tracks, starting from their camera and depth. Null: from `matches`, as published. "
        "With them, `sparse.mutual` and `sparse.xfeat` have no effect.",
    )
    # On by default, so that finished models keep their keys. The version of the stage long_tracks tells them apart.
    semantic: SemanticOptions | None = Field(
        SemanticOptions(),
        description="With `long_tracks` and `features`: DINOv2 mends the long tracks, and with `refine` it also places "
        "lost points. Null: it does neither.",
    )
    matches: MatchOptions = MatchOptions()
    sparse: SparseOptions = SparseOptions()
    model: MotionModel = Field(Cadex(), description="The motion model of each video.")
    optimize: OptimizeOptions = OptimizeOptions()
    windows: WindowOptions = WindowOptions()
    refine: bool = Field(
        False,
        description="With `long_tracks`: refine the model's tracks by these and by template alignment. "
        "False: the model alone.",
    )

    @property
    def stored_flows(self) -> dict[str, FlowMethod]:
        return {} if self.flow is None or (self.long_tracks and self.has_cheap_flow) else {"flow": self.flow}

    @property
    def sources_threshold(self) -> float | None:
        """The least similarity in the appearance check of its sources in ``sparse``; None if none is checked."""
        if not (self.features and (self.track_sources if self.long_tracks else self.sparse.sources)):
            return None
        own = self.sparse.appearance_threshold
        return self.matches.appearance_threshold if own == "auto" else own

    @property
    def feature_maps(self) -> FeatureMethod | None:
        needed = self.flow or self.long_tracks or self.sources_threshold is not None
        return self.features if needed else None

    @property
    def track_features(self) -> FeatureMethod | None:
        """The features that guide its long tracks."""
        return (self.long_tracks.features or self.features) if self.long_tracks else None

    @property
    def filter_features(self) -> FeatureMethod | None:
        """The features of the appearance check before its long tracks; None if the filter has no such check."""
        return self.features if self.long_tracks and (self.stored_flows or self.sources_threshold is not None) else None

    @property
    def has_checks(self) -> bool:
        """Whether its filter runs a cycle or an appearance check. A cheap flow with ``quick`` as teacher has none."""
        return not self.long_tracks or bool(self.stored_flows or self.filter_features or self.sparse.cotracker)

    @property
    def has_cheap_flow(self) -> bool:
        """Whether its flows can be computed while long tracks are chained."""
        return self.flow is not None and self.flow.is_cheap

    @property
    def chains_with_features(self) -> bool:
        """Whether its long tracks come from flows and features. DINOv2's search needs that."""
        return bool(self.track_features and self.flow)

    @property
    def semantic_search(self) -> SemanticOptions | None:
        return self.semantic if self.chains_with_features else None

    @property
    def track_sources(self) -> dict[str, MatchSource]:
        """The sources of long tracks besides the flows."""
        return {name: of for name, of in self.sparse.sources.items() if self.long_tracks and of.whole_tracks}

    @property
    def teacher(self) -> str | None:
        """The source that judges the chained long tracks once these are finished. The others join them earlier."""
        return "quick" if self.flow and "quick" in self.track_sources else None

    @property
    def can_skip_frames(self) -> bool:
        """Whether its long tracks can be chained through key frames. Stored flows and other sources have all frames."""
        return self.has_cheap_flow and self.track_sources.keys() <= {self.teacher}

    @property
    def uses_key_frames(self) -> bool:
        return self.long_tracks is not None and not self.long_tracks.every_frame and self.can_skip_frames

    @property
    def window_frames(self) -> int:
        """Frames of one temporal window, at most."""
        return self.windows.frames or (FAST if self.long_tracks else PUBLISHED)

    @property
    def reads_user_files(self) -> bool:
        """Whether it learns from the user's own tracks or depth."""
        return bool(self.sparse.tracks or isinstance(self.depth, DepthFiles))

    def fitted_size(self, size: tuple[int, int]) -> tuple[int, int]:
        """The size (H, W) at which a new model sees frames of ``size``. Long tracks need small ones enlarged."""
        return enlarged_size(size, LARGEST_FOR_MODELS) if self.long_tracks else size

    def in_windows(self, frames: int) -> bool:
        """Whether a video of so many frames is fitted in temporal windows."""
        most, above = MOST_FRAMES if self.long_tracks else math.inf, self.windows.above
        if above is None and not (self.windows.frames or self.long_tracks) and self.reads_user_files:
            return False  # a table of matches cannot be divided
        if above is None:
            above = self.windows.frames or (MOST_FRAMES if self.long_tracks else PUBLISHED)
        return frames > min(above, most)

    def work(self, frames: int) -> tuple[int, int]:
        """Steps and matches per step for a video of so many frames."""
        steps, batch, usual = self.optimize.steps, self.model.batch, self.optimize.per_frames
        factor = max(1.0, frames / usual) if usual and self.long_tracks else 1.0
        return (steps, round(batch * factor)) if self.model.grows_batch else (round(steps * factor), batch)

    @property
    def masking_depth(self) -> DepthMethod | None:
        """The depth prior, if matches are taken only where it is reliable."""
        return self.depth if self.matches.depth_mask and (self.flow or self.sparse.mutual) else None

    @property
    def depth_prior(self) -> DepthMethod | None:
        """The depth that the model starts from."""
        return self.depth if self.model.uses_prior or self.long_tracks else None

    @model_validator(mode="after")
    def _has_what_it_needs(self) -> ModelPreset:
        if self.long_tracks:
            if self.window_frames > MOST_FRAMES:
                raise ValueError(f"a model of long tracks covers {MOST_FRAMES} frames: lower windows.frames")
            if self.flow is None and not self.track_sources:
                raise ValueError("it has neither a flow nor a source of tracks in sparse, so there is nothing to learn")
            if self.model.has_rays and (self.optimize.early_stop or self.optimize.max_seconds):
                raise ValueError("its field learns last, so it cannot stop early; lower optimize.steps instead")
            return _needs_neighbours(self, self.flow) if self.flow else self
        if not self.model.match_training:
            raise ValueError(f"a model of kind {self.model.kind} learns from long tracks: set long_tracks to {{}}")
        if self.refine:
            raise ValueError("only a model of long tracks can be refined: set refine to false")
        if self.flow is None and not self.sparse.sources:
            raise ValueError("it has neither a flow nor a source in sparse, so there is nothing to optimise")
        return _needs_neighbours(self, self.flow) if self.matches.chain and self.flow else self


class TrainedPreset(Preset):
    """A network that is already trained, and needs neither flows nor features."""

    def tracking_cost(self, size: Size, points: int) -> Cost:
        return Cost(TRAINED * size.frames * size.megapixels, TORCH_MB + TRAINED_MB)


class ImportedPreset(TrainedPreset, PublishedOptions):
    """A checkpoint that `everypoint import` has read. A null option stays as imported; defaults are in brackets."""

    tracker: Literal["imported"] = "imported"
    implementation: ClassVar[str] = "everypoint.motion.imported"
    reads_checkpoint: ClassVar[bool] = True


class DraftPreset(Preset, DraftOptions):
    """Template tracking alone: a first answer while the video plays."""

    tracker: Literal["draft"] = "draft"
    implementation: ClassVar[str] = "everypoint.trackers.draft"
    reads_on_demand: ClassVar[bool] = True

    @property
    def needs_device(self) -> bool:
        return False


class LivePreset(Preset):
    """A causal tracker: a small network chooses among positions from flows, descriptors and templates."""

    tracker: Literal["live"] = "live"
    implementation: ClassVar[str] = "everypoint.trackers.live.tracker"
    reads_on_demand: ClassVar[bool] = True

    features: ResNet | None = Field(
        None,
        description="`{}` adds ResNet's features and finer flows. That needs torch and a download.",
    )

    @property
    def is_causal(self) -> bool:
        return True

    @property
    def needs_device(self) -> bool:
        return False

    @property
    def uses_torch(self) -> bool:
        return self.features is not None

    def tracking_cost(self, size: Size, points: int) -> Cost:
        passes = 2 * math.ceil(points / LIVE_POINTS_PER_PASS)
        per_frame = passes * (0.2 if self.features else 0.04) + 6e-4 * points
        held = 0.1 * min(points, LIVE_POINTS_PER_PASS) + size.frames * (60e-6 * points + 4 * size.megapixels)
        process = TORCH_MB + 200 if self.features else PLAIN_MB + 250
        return Cost(0.0, process + held, single=size.frames * per_frame)


class CotrackerPreset(TrainedPreset, CotrackerOptions):
    """CoTracker alone, a baseline. You install it yourself (CC-BY-NC 4.0: not for commercial use)."""

    tracker: Literal["cotracker"] = "cotracker"
    implementation: ClassVar[str] = "everypoint.trackers.trained.cotracker.tracker"

    def tracking_cost(self, size: Size, points: int) -> Cost:
        own = tracking_cost(self, size.frames, points)
        return own._replace(megabytes=TORCH_MB + 4 * size.frames * size.megapixels + own.megabytes)


class AllTrackerPreset(TrainedPreset, AllTrackerOptions):
    """AllTracker alone: a trained network that follows every pixel of a frame, with its own visibility."""

    tracker: Literal["alltracker"] = "alltracker"
    implementation: ClassVar[str] = "everypoint.trackers.trained.alltracker.tracker"
    follows_all: ClassVar[bool] = True


class PipsPreset(TrainedPreset, PipsOptions):
    """PIPs++ alone, a baseline. It predicts no visibility, so points are tracked back and compared."""

    tracker: Literal["pips2"] = "pips2"
    implementation: ClassVar[str] = "everypoint.trackers.trained.pips.tracker"
    visibility_note: ClassVar[str] = "forward-backward consistency: PIPs++ itself predicts no visibility"


class PluginPreset(PluginOptions, Preset):
    """A [tracker of another package](plugins.md). Its function gives the defaults."""

    tracker: Literal["plugin"] = "plugin"
    implementation: ClassVar[str] = "everypoint.trackers.trained.plugin"

    def tracking_cost(self, size: Size, points: int) -> Cost:
        own = self.calls_cost(size, points)
        if self.needs_device:
            return own._replace(megabytes=TORCH_MB + own.megabytes)
        return own._replace(megabytes=PLAIN_MB + own.megabytes, start=START)


def _needs_neighbours(preset: Any, flow: FlowMethod) -> Any:
    if 1 not in gaps_within(2, flow.gaps):
        raise ValueError("it adds up the flows of neighbouring frames, and flow.gaps lacks 1")
    return preset


TRACKERS: dict[str, type[Preset]] = {
    tracker.model_fields["tracker"].default: tracker
    for tracker in (
        ChainPreset,
        DraftPreset,
        LivePreset,
        WalkPreset,
        ModelPreset,
        ImportedPreset,
        CotrackerPreset,
        AllTrackerPreset,
        PipsPreset,
        PluginPreset,
    )
}


def parse_preset(value: Mapping[str, Any]) -> Preset:
    """The options of a preset from plain values that are known to be right, such as a job's parameters."""
    return TRACKERS[value["tracker"]].model_validate(value)
