"""The table of matches that motion models are fitted to: its filter, and sources of matches besides optical flow."""

from __future__ import annotations

import importlib
import math
from typing import Annotated, Any, ClassVar, Literal

from pydantic import Field, PositiveFloat, PositiveInt

from everypoint.config.base import Options, Weights
from everypoint.config.cost import Cost, Size
from everypoint.config.features import Features, ResNet, Vit
from everypoint.config.trained.alltracker import AllTrackerOptions
from everypoint.config.trained.plugin import PluginOptions


class MatchOptions(Options):
    """Filter of the flows, and how many matches are kept."""

    cycle_threshold: PositiveFloat = Field(3.0, description="Largest forward-backward error in pixels.")
    appearance_threshold: float = Field(
        0.5, description="Least cosine similarity of features, from appearance_gap frames on."
    )
    appearance_gap: PositiveInt = Field(3, description="Smallest gap at which the appearance check applies.")
    rescue_gap: Annotated[int, Field(ge=0)] = Field(2, description="Largest gap at which occluded pixels are kept.")
    rescue_factor: PositiveFloat = Field(
        1.5, description="Occluded pixels have a forward-backward error above this times cycle_threshold."
    )
    filter_neighbours: bool = Field(
        True,
        description="False (OmniMotion's code): between neighbouring frames, keep the pixels that fail the cycle check "
        "too, as occluded ones.",
    )
    chain: bool = Field(
        False, description="Add up adjacent flows for distant pairs whose direct flow is not trusted, as OmniMotion."
    )
    chain_appearance: float = Field(0.5, description="With chain, the least cosine similarity of features per flow.")
    chain_colour: PositiveFloat = Field(
        0.3, description="With chain, the largest colour difference to the source per flow (length in RGB of 0..1)."
    )
    depth_mask: bool = Field(True, description="Use only pixels whose depth is reliable, where there is a depth prior.")
    count_maps: Literal["always", "until-mining"] = Field(
        "always",
        description="When training prefers the pixels that have matches in few frames. until-mining (OmniMotion's "
        "code): only until hard mining starts.",
    )
    per_pair: PositiveInt = Field(8192, description="At most this many matches per pair of frames.")
    budget_mb: PositiveFloat = Field(
        512.0, description="At most this many megabytes of matches. per_pair shrinks to fit."
    )


class MatchSource(Options):
    """A source of single matches instead of dense flows. ``implementation`` binds ``SOURCE`` to its class."""

    implementation: ClassVar[str]
    whole_tracks: ClassVar[bool] = False  # whether it can also give long tracks
    seconds_per_megapixel: ClassVar[float] = 1.0  # core seconds for one frame

    @property
    def needs_device(self) -> bool:
        """Whether it runs a network."""
        return True

    def cost(self, size: Size, megabytes: float) -> Cost:
        """Its work on a video. ``megabytes`` is the guess for sources whose memory is not known."""
        return Cost(self.seconds_per_megapixel * size.frames * size.megapixels, megabytes)

    def open(self, per_pair: int, device: Any = "cpu") -> Any:
        """The object that finds the matches, at most ``per_pair`` per pair of frames."""
        return importlib.import_module(self.implementation).SOURCE(self, per_pair, device)


class Mutual(MatchSource):
    """Long-range matches: mutual nearest neighbours of ViT patches under OmniTrackFast's rules."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.mutual"
    seconds_per_megapixel: ClassVar[float] = 6.0

    features: Features = Field(
        Vit(model="dinov2-vits14", resize="omnitrackfast"), description="The features whose cells are matched."
    )
    gap: PositiveInt = Field(10, description="Smallest gap between the two frames of a pair.")
    stride: PositiveInt = Field(1, description="Match only frames whose number is a multiple of this.")
    similarity: float = Field(0.75, description="Least cosine similarity of a match.")
    lookalike: float = Field(0.55, description="Cells of one frame that are more similar than this look alike.")
    lookalikes: PositiveInt = Field(100, description="A matched cell has fewer cells than this that look like it.")
    local_range: tuple[float, float] = Field(
        (30.0, 100.0), description="Bounds of the sum of similarities to the 10 x 10 cells around a match."
    )
    support_cells: PositiveFloat = Field(
        4.0, description="The two nearest other matches are closer than this many cells, in both frames."
    )
    support_pixels: PositiveFloat = Field(32.0, description="The same in pixels, after the depth mask was applied.")


class XFeat(MatchSource):
    """Long-range matches of XFeat, a light network for key points and their descriptors."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.xfeat"
    seconds_per_megapixel: ClassVar[float] = 3.0

    weights: Weights = Field("xfeat", description="An asset's name or the path of a weight file.")
    gap: PositiveInt = Field(10, description="Smallest gap between the two frames of a pair.")
    stride: PositiveInt = Field(1, description="Match only frames whose number is a multiple of this.")
    points: PositiveInt = Field(4096, description="At most this many key points per frame.")
    similarity: float = Field(0.82, description="Least cosine similarity of a match.")


class CotrackerOptions(Options):
    """CoTracker, which you install yourself (CC-BY-NC 4.0: not for commercial use)."""

    model: Literal["cotracker3-offline", "cotracker3-online", "cotracker2", "cotracker2-online"] = Field(
        "cotracker3-offline", description="The network and how it is run."
    )
    weights: Weights | None = Field(
        None, description="An asset's name or the path of a weight file. Null: the model's own."
    )
    points_at_once: PositiveInt = Field(
        1024, description="Points per network call. Larger values need more memory, longer videos too."
    )
    visibility: Annotated[float, Field(ge=0, le=1)] = Field(
        0.6, description="Least visibility times confidence that counts as visible."
    )

    @property
    def weights_or_default(self) -> str:
        """The weights that are used: an asset's name or a path."""
        return self.weights or self.model.replace("cotracker2-online", "cotracker2")


class CotrackerMatches(CotrackerOptions, MatchSource):
    """Tracks of CoTracker from a grid of points, checked by tracking back."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.cotracker"
    whole_tracks: ClassVar[bool] = True
    seconds_per_megapixel: ClassVar[float] = 60.0

    query_stride: PositiveInt = Field(8, description="Frames between those in which a grid of points starts.")
    grid: PositiveInt = Field(32, description="Points along the longer side of the grid.")
    cycle_threshold: PositiveFloat = Field(
        3.0, description="A point that is tracked back from its end returns within this many pixels."
    )


class AllTrackerMatches(AllTrackerOptions, MatchSource):
    """Tracks of AllTracker from a grid of points."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.alltracker"
    whole_tracks: ClassVar[bool] = True
    seconds_per_megapixel: ClassVar[float] = 200.0

    query_stride: PositiveInt = Field(
        8, description="Frames between those in which a grid of points starts. Time grows with their number."
    )
    grid: PositiveInt = Field(64, description="Points along the longer side of the grid. They cost next to nothing.")


class PluginMatches(PluginOptions, MatchSource):
    """Tracks of another package's tracker from a grid of points. Its function gives the defaults."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.plugin"
    whole_tracks: ClassVar[bool] = True

    query_stride: PositiveInt = Field(8, description="Frames between those in which a grid of points starts.")
    grid: PositiveInt = Field(48, description="Points along the longer side of the grid.")

    def cost(self, size: Size, megabytes: float) -> Cost:
        shorter, longer = sorted((size.height, size.width))
        grid = self.calls_cost(size, self.grid * math.ceil(self.grid * shorter / longer))
        return grid._replace(seconds=math.ceil(size.frames / self.query_stride) * grid.seconds)


class QuickMatches(MatchSource):
    """Tracks of `quick`, which start where the frames have few visible ones."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.quick"
    whole_tracks: ClassVar[bool] = True

    points: PositiveInt = Field(
        4000, description="Tracks of a video, or of every 96 frames of a longer one; at most one per 16 pixels."
    )
    features: ResNet | None = Field(ResNet(scale=0.75), description="The features of `quick`. Null: none.")

    @property
    def needs_device(self) -> bool:
        return False

    def tracks_in(self, size: tuple[int, int]) -> int:
        """The tracks of one temporal window, whose frames have the ``size`` (H, W)."""
        return min(self.points, math.ceil(size[0] * size[1] / 16))


class TrackFiles(MatchSource):
    """Tracks that you have in a file, made by another tracker or by everypoint."""

    implementation: ClassVar[str] = "everypoint.supervision.sources.track_files"
    whole_tracks: ClassVar[bool] = True

    file: str | None = Field(
        None,
        description="A file or folder with tracks; `{video}` stands for the name. Null: NAME.tracks.npz.",
    )
    visibility: Annotated[float, Field(ge=0, le=1)] = Field(0.9, description="Least visibility that counts.")
    gap: PositiveInt = Field(1, description="Smallest gap between the two frames of a pair.")
    coordinates: Literal["index", "raster"] = Field(
        "index", description="index: the first pixel's centre is at 0 (CoTracker). raster: at 0.5 (TAPIR, TAP-Vid)."
    )
    size: tuple[PositiveInt, PositiveInt] | None = Field(
        None,
        description="[height, width] of the frames that the coordinates refer to; [1, 1] if they are normalised. "
        "Null: the file's frame_size, or else the original video's.",
    )
    order: Literal["auto", "tn", "nt"] = Field("auto", description="tn: [T, N, 2]. nt: [N, T, 2].")
    columns: Literal["xy", "yx"] = Field("xy", description="Whether positions are (x, y) or (y, x).")
    check: bool = Field(True, description="Refuse tracks outside the frame, or that contradict the flow.")

    @property
    def needs_device(self) -> bool:
        return False


class SparseOptions(Options):
    """Sources of matches besides optical flow. Null switches one off, ``{}`` uses its defaults."""

    mutual: Mutual | None = Field(None, description=Mutual.__doc__)
    xfeat: XFeat | None = Field(None, description=XFeat.__doc__)
    quick: QuickMatches | None = Field(None, description=QuickMatches.__doc__)
    cotracker: CotrackerMatches | None = Field(None, description=CotrackerMatches.__doc__)
    alltracker: AllTrackerMatches | None = Field(None, description=AllTrackerMatches.__doc__)
    plugin: PluginMatches | None = Field(None, description=PluginMatches.__doc__)
    tracks: TrackFiles | None = Field(None, description=TrackFiles.__doc__)
    per_pair: PositiveInt = Field(1024, description="At most this many matches per source and pair of frames.")
    appearance_threshold: float | Literal["auto"] | None = Field(
        "auto",
        description="Least cosine similarity of the preset's features at both ends. auto: that of the flows, "
        "`matches.appearance_threshold`. Null: not checked.",
    )

    @property
    def sources(self) -> dict[str, MatchSource]:
        """The sources that are used, by name."""
        every = {name: getattr(self, name) for name in type(self).model_fields}
        return {name: source for name, source in every.items() if isinstance(source, MatchSource)}
