"""All option classes, in one place to import from."""
# ruff: noqa: F401

from __future__ import annotations

from everypoint.config.alltracker import AllTrackerOptions
from everypoint.config.base import Method, Options
from everypoint.config.depth import ConstantDepth, DepthAnything, DepthFiles, DepthMethod, ZoeDepth
from everypoint.config.draft import DraftOptions
from everypoint.config.features import FeatureMethod, RaftEncoder, Vit
from everypoint.config.flow import Dis, FlowMethod, Raft
from everypoint.config.matches import (
    AllTrackerMatches,
    CotrackerMatches,
    CotrackerOptions,
    MatchOptions,
    MatchSource,
    Mutual,
    SparseOptions,
    TrackFiles,
    XFeat,
)
from everypoint.config.models import (
    Cadex,
    CadexDraws,
    CadexLosses,
    FieldLosses,
    FieldOptions,
    ModelMethod,
    NvpOptions,
    PixelLosses,
    Pixels,
    Planes,
    PlanesDraws,
    PlanesLosses,
    RayDraws,
    RayField,
)
from everypoint.config.optimize import OptimizeOptions
from everypoint.config.pips import PipsOptions
from everypoint.config.sections import (
    EvaluateOptions,
    FramesOptions,
    JobsOptions,
    OverlayOptions,
    QueryOptions,
    ReportOptions,
)
from everypoint.config.trackers import (
    AllTrackerPreset,
    ChainPreset,
    CotrackerPreset,
    DraftPreset,
    ModelPreset,
    PipsPreset,
    Preset,
    WalkPreset,
)
from everypoint.config.walk import CompanionOptions, PointOptions, ReadoutOptions, WalkOptions
