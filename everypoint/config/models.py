"""Motion models of one video: their shape, the batch of a training step, and the weights of their losses."""

from __future__ import annotations

import pkgutil
from typing import Annotated, Any, ClassVar, Literal, NamedTuple

from pydantic import ConfigDict, Field, PositiveFloat, PositiveInt, model_validator

from everypoint.config.base import Method, Options, Runtime, choice
from everypoint.config.cost import NOTES, Size

Weight = Annotated[float, Field(ge=0)]


class StepCost(NamedTuple):
    """What one training step takes."""

    seconds: float  # on one core
    megabytes: float  # of activations


class ModelMethod(Method):
    """A bijection between every frame and a canonical space, with a depth for every pixel.

    ``implementation`` binds ``MODEL`` to a class that is built from frames, frame size, these options and a seed.
    ``track_training`` and ``match_training`` name modules whose ``trainer_for(data, setup)`` returns its trainer.
    """

    track_training: ClassVar[str] = "everypoint.motion.training.on_tracks"
    match_training: ClassVar[str] = ""  # empty: it learns from long tracks alone
    uses_prior: ClassVar[bool] = False  # whether the model starts from a depth prior
    has_rays: ClassVar[bool] = False  # whether a pixel costs a whole ray, through a field that learns last
    grows_batch: ClassVar[bool] = False  # whether longer videos get larger batches instead of more steps

    def build(self, frames: int, frame_size: tuple[int, int], seed: int, *, on_tracks: bool = False) -> Any:
        """A new model for a video of ``frames`` frames of (H, W)."""
        return pkgutil.resolve_name(self.model_class(on_tracks=on_tracks))(frames, frame_size, self, seed)

    def model_class(self, *, on_tracks: bool) -> str:
        """The class of the model as ``module:name``. A plug-in's own ``implementation`` is never replaced."""
        subclass = self._subclass(on_tracks=on_tracks) if self.implementation.startswith("everypoint.") else None
        return subclass or f"{self.implementation}:MODEL"

    def _subclass(self, *, on_tracks: bool) -> str | None:
        """The subclass of ``MODEL`` that long tracks or these options need, if any."""
        return None

    @classmethod
    def trainer_module(cls, *, on_tracks: bool) -> str:
        """The module whose ``trainer_for`` trains the model on long tracks, or else on matches."""
        return cls.track_training if on_tracks else cls.match_training

    @property
    def batch(self) -> int:
        """Matches per step."""
        sampler: Any = self.sampler  # type: ignore[attr-defined]
        return getattr(sampler, "batch", None) or sampler.pairs * sampler.points

    def step_cost(self, size: Size) -> StepCost:
        """What one training step takes."""
        raise NotImplementedError

    def disk(self, size: Size) -> float:
        """Bytes of the trained model."""
        raise NotImplementedError


class _OnPlanes(ModelMethod):
    """Couplings whose parameters come from feature planes and time grids."""

    blocks: PositiveInt = Field(6, description="Number of couplings.")
    plane_resolutions: tuple[Annotated[int, Field(ge=2)], ...] = Field(
        (12, 96), min_length=1, description="Nodes per side of each feature plane."
    )
    plane_channels: PositiveInt = Field(32, description="Features per plane.")
    time_channels: PositiveInt = Field(16, description="Features per time grid.")
    depth_scale: PositiveFloat = Field(0.125, description="Size of the depth maps relative to the frame.")

    def disk(self, size: Size) -> float:
        nodes = self.blocks * self.plane_channels * sum(side**2 for side in self.plane_resolutions)
        each = 4000 + 600 * self.plane_channels  # weights of a coupling's small network, and names of its tensors
        return 4 * (nodes + size.frames * size.pixels * self.depth_scale**2) + each * self.blocks + NOTES


# --------------------------------------------------------------------------------------------------- our own models


class Planes(_OnPlanes):
    """Only the stored models of earlier releases have this kind. It cannot be trained."""

    model_config = ConfigDict(extra="ignore")  # their files also have the options of their training

    kind: Literal["planes"] = "planes"
    implementation: ClassVar[str] = "everypoint.motion.planes.model"
    track_training: ClassVar[str] = ""


class PlanesDraws(Options):
    """Matches of a step."""

    batch: PositiveInt = Field(4096, description="Matches per step.")


class Lattice(ModelMethod):
    """Affine couplings that are read from lattices, and a depth map. It learns from long tracks alone."""

    kind: Literal["lattice"] = "lattice"
    implementation: ClassVar[str] = "everypoint.motion.on_tracks.lattice"
    grows_batch: ClassVar[bool] = True  # every step updates all lattices, so more steps would take quadratic time

    blocks: PositiveInt = Field(6, description="Number of couplings.")
    side: int = Field(33, ge=9, description="Nodes per side of the finest lattice.")
    depth_scale: PositiveFloat = Field(0.25, description="Size of the depth maps relative to the frame.")
    sampler: PlanesDraws = PlanesDraws()

    def step_cost(self, size: Size) -> StepCost:
        return StepCost(3e-6 * self.sampler.batch, 50 + 0.5 * size.frames)

    def disk(self, size: Size) -> float:
        return 4 * size.frames * (2.2 * self.blocks * self.side**2 + size.pixels * self.depth_scale**2) + NOTES


# --------------------------------------------------------------------------------------------------- OmniMotion


class NvpOptions(Options):
    """OmniMotion's bijection: affine couplings conditioned on a code of the frame."""

    blocks: PositiveInt = Field(6, description="Number of couplings.")
    axes: Literal["random", "cyclic"] = Field(
        "random",
        description="The coordinates that the couplings change. random (published): permutations drawn from the seed; "
        "cyclic: x, y, z, x, and so on.",
    )
    hidden: PositiveInt = Field(256, description="Width of a coupling's network.")
    layers: PositiveInt = Field(3, description="Hidden layers of a coupling's network.")
    frequencies: PositiveInt = Field(4, description="Frequencies of the encoding of the two kept coordinates.")
    encoding: str | None = Field(None, description="A plug-in that replaces this encoding. Null: none.")
    network: str | None = Field(None, description="A plug-in that builds each coupling's network. Null: none.")
    affine: Literal["none", "small", "large"] = Field(
        "small",
        description="2-D affine map before the couplings. small: 2 layers, as in the paper; large: 8, as in its code.",
    )
    code: Literal["gabor", "hash"] = Field(
        "gabor", description="Network that computes the code of a frame: OmniMotion's, or a hash grid."
    )
    hash_grid: Runtime[Literal["auto", "torch", "tinycudann"]] = Field(
        "auto", description="What runs a hash grid in training. auto: tiny-cuda-nn on CUDA, if it is installed."
    )
    code_features: PositiveInt = Field(128, description="Features in a frame's code.")
    code_length: PositiveFloat | None = Field(
        None,
        description="Scale every frame's code to this Euclidean norm, so that none can grow until the fit diverges. "
        "Null (published): the norms are free.",
    )
    freeze_code: Annotated[float, Field(ge=0, le=1)] | None = Field(
        None, description="Share of the steps after which the codes are frozen. Null: never."
    )

    @property
    def is_variant(self) -> bool:
        """Whether these options need more than the published bijection."""
        additions = self.encoding, self.network, self.code_length, self.freeze_code
        return self.axes != "random" or self.code != "gabor" or any(value is not None for value in additions)


class FieldOptions(Options):
    """The canonical field (colour and density) and the rays through it."""

    hidden: PositiveInt = Field(512, description="Width of its network.")
    layers: PositiveInt = Field(3, description="Number of layers.")
    encoding: Literal["none", "periodic-63"] | str = Field(
        "none",
        description="Encoding of canonical points: none, the point and 10 frequencies (63 numbers), or a plug-in.",
    )
    damp_waves: bool = Field(
        False, description="Divide each wave of the encoding by its frequency. Steep waves make training unstable."
    )
    samples: Annotated[int, Field(ge=2)] = Field(32, description="Samples per ray.")
    use_max_loc: bool = Field(True, description="Tracks follow the heaviest sample. False: the sum of all.")
    occlusion_th: Annotated[float, Field(gt=0, lt=1)] = Field(
        0.99, description="More opacity than this in front of a point occludes it."
    )
    keep_colours: bool = Field(False, description="Keep its colours in the model's file, which then renders the video.")

    @property
    def plugin_encoding(self) -> str | None:
        """The option ``encoding``, if it names a plug-in."""
        return None if self.encoding in ("none", "periodic-63") else self.encoding


class RayDraws(Options):
    """Matches of a step."""

    pairs: PositiveInt = Field(8, description="Pairs of frames per step.")
    points: PositiveInt = Field(256, description="Matches per pair.")
    hard_share: Annotated[float, Field(ge=0, le=1)] = Field(
        0.5, description="Share of matches drawn in proportion to their error."
    )
    mining: Literal["accumulated", "error-maps"] | None = Field(
        None,
        description="Which error that is. accumulated: a running mean per match; error-maps: the latest error towards "
        "the next frame, as in OmniMotion's code. Null: accumulated, but no hard mining with long tracks.",
    )
    refresh: PositiveInt = Field(500, description="Steps between updates of the error-weighted tables.")
    maps_every: PositiveInt | None = Field(
        None,
        description="With error-maps, the steps before the first maps and between two. Null: a fifth of `ramp_steps`.",
    )


class _RayLosses(Options):
    """Terms that OmniMotion and its variant with depth maps share."""

    flow: Weight = Field(1.0, description="Distance of the mapped point to its match, px.")
    depth_range: Weight = Field(10.0, description="Depth of mapped samples outside the box.")
    acceleration: Weight = Field(20.0, description="Acceleration of samples over three frames.")
    ramp_steps: PositiveFloat | None = Field(
        None, description="Length to which the published schedules of 100,000 steps are scaled. Null: `steps`."
    )


class FieldLosses(_RayLosses):
    """Weights of OmniMotion's losses at the end of their schedules; 0 disables a term."""

    flow_difference: Weight = Field(0.1, description="Differences between mapped points.")
    colour: Weight = Field(10.0, description="Rendered colours, and their differences between points.")
    distortion: Weight = Field(10.0, description="Spread of the weights along a ray.")
    mask_near: Annotated[float, Field(ge=0, le=1)] = Field(
        0.0,
        description="Share of `ramp_steps`, at the start, with the nearest fifth of each ray empty (published: 0.04).",
    )


class PixelLosses(_RayLosses):
    """Weights of the losses at the end of their schedules; 0 disables a term."""

    depth: Weight = Field(5.0, description="Mapped depth against the other frame's depth.")
    depth_prior: Weight = Field(1.0, description="Depth maps against the prior, and their slopes.")


class _InBox(ModelMethod):
    """A model whose pixels lie between two depths."""

    near: float = Field(0.0, description="Smallest depth of a pixel.")
    far: float = Field(2.0, description="Largest depth of a pixel.")
    nvp: NvpOptions = NvpOptions()
    sampler: RayDraws = RayDraws()

    @model_validator(mode="after")
    def _has_depth(self) -> Any:
        if self.far <= self.near:
            raise ValueError(f"far ({self.far:g}) must be larger than near ({self.near:g})")
        return self


class RayField(_InBox):
    """OmniMotion: rays through a canonical field of colour and density."""

    kind: Literal["field"] = "field"
    implementation: ClassVar[str] = "everypoint.motion.omnimotion.method"
    match_training: ClassVar[str] = "everypoint.motion.omnimotion.training"
    track_training: ClassVar[str] = "everypoint.motion.on_tracks.field_training"
    has_rays: ClassVar[bool] = True

    field: FieldOptions = FieldOptions()
    losses: FieldLosses = FieldLosses()

    def _subclass(self, *, on_tracks: bool) -> str | None:
        if on_tracks:
            return "everypoint.motion.on_tracks.omnimotion:GuidedModel"
        is_variant = self.nvp.is_variant or self.field.encoding != "none"
        return "everypoint.motion.omnimotion.variants.model:VariantModel" if is_variant else None

    def step_cost(self, size: Size) -> StepCost:
        samples, wide = self.sampler.pairs * self.sampler.points * self.field.samples, (self.nvp.hidden / 256) ** 2
        per_sample = max(18e-6, 183e-6 * self.nvp.layers * wide)  # the couplings take nearly all of the time
        passes = 2.5 if self.losses.acceleration else 2  # there and back; acceleration maps a quarter twice more
        couplings = passes * self.nvp.blocks * (self.nvp.layers + 1) * self.nvp.hidden
        activations = couplings + 6 * (self.field.layers + 1) * self.field.hidden  # floats kept for the backward pass
        return StepCost(per_sample * samples, 100 + 4.4e-6 * activations * samples)

    def disk(self, size: Size) -> float:
        return 10.2e6


class Pixels(_InBox):
    """OmniMotion's bijection with one optimisable depth per pixel instead of a field."""

    kind: Literal["pixels"] = "pixels"
    implementation: ClassVar[str] = "everypoint.motion.omnimotion.variants.depth_maps"
    match_training: ClassVar[str] = implementation
    uses_prior: ClassVar[bool] = True

    motion_nearer: Annotated[float, Field(ge=0, lt=1)] = Field(
        0.0,
        description="Move independently moving surfaces forward in the depth prior, by up to this share of the depth. "
        "Useful with a constant prior.",
    )
    losses: PixelLosses = PixelLosses()

    def _subclass(self, *, on_tracks: bool) -> str | None:
        return "everypoint.motion.on_tracks.omnimotion:SteadyDepthModel" if on_tracks else None

    def step_cost(self, size: Size) -> StepCost:
        points = self.sampler.pairs * self.sampler.points
        return StepCost(300e-6 * points, 150 + 0.15 * points + 60 * size.frames * size.megapixels)

    def disk(self, size: Size) -> float:
        return 7.1e6 + 4 * size.frames * size.pixels


# ------------------------------------------------------------------------------------------------------ CaDeX++


class CadexDraws(Options):
    """Matches of a step."""

    pairs: PositiveInt = Field(96, description="Pairs of frames per step.")
    points: PositiveInt = Field(1024, description="Matches per pair.")
    long_points: PositiveInt = Field(1024, description="Long-range matches per step.")


class CadexLosses(Options):
    """Weights of CaDeX++'s losses; 0 disables a term. Steps refer to a run of 22,000 steps."""

    flow: Weight = Field(1.0, description="Distance of the mapped point to its match, px.")
    flow_difference: Weight = Field(
        0.1, description="Differences of mapped points, at the end of a ramp of 50,000 steps."
    )
    depth: Weight = Field(100.0, description="Mapped depth against the other frame's depth.")
    depth_prior: Weight = Field(1.0, description="Mapped depth against the other frame's prior.")
    depth_slope: Weight = Field(
        1.0, description="Differences between cells of the depth map against the prior's, in both frames."
    )
    long_range: Weight = Field(
        1.0,
        description="All terms of long-range matches. The weight falls to a tenth at step 1,000, to a "
        "hundredth at step 2,000, and to 0 at step 24,000.",
    )
    least_depth: Weight = Field(
        0.01, description="The flow term ignores mapped points nearer than this. 0 disables that."
    )
    ramp_steps: PositiveFloat | None = Field(
        None, description="Length to which the published schedules of 22,000 steps are scaled. Null: `steps`."
    )


class Cadex(_OnPlanes):
    """CaDeX++: couplings on feature planes and a depth map that starts from a prior."""

    kind: Literal["cadex"] = "cadex"
    implementation: ClassVar[str] = "everypoint.motion.cadex.method"
    match_training: ClassVar[str] = "everypoint.motion.cadex.training"
    uses_prior: ClassVar[bool] = True

    motion_nearer: Annotated[float, Field(ge=0, lt=1)] = Pixels.model_fields["motion_nearer"]
    median_depth: PositiveFloat | None = Field(
        None, description="Scale the prior to this median, instead of by `prior_scale`. Depth losses are in its unit."
    )
    prior_scale: PositiveFloat | None = Field(
        None,
        description="Factor on the prior, in whose unit the depth losses are. Null (published): ZoeDepth's range "
        "ends at 10, so K and NK are divided by 8; other priors keep their unit.",
    )
    time_grids: Literal["published", "frames"] = Field(
        "published", description="The finest time grid has 13 nodes per 20 frames as published, or one per frame."
    )
    sampler: CadexDraws = CadexDraws()
    losses: CadexLosses = CadexLosses()

    def _subclass(self, *, on_tracks: bool) -> str | None:
        return "everypoint.motion.on_tracks.cadex:SteadyCadex" if on_tracks or self.time_grids == "frames" else None

    def step_cost(self, size: Size) -> StepCost:
        batch = self.sampler.pairs * self.sampler.points + 2 * self.sampler.long_points
        return StepCost(11e-6 * batch, 150 + 9e-3 * batch)


MotionModel = choice(ModelMethod)
