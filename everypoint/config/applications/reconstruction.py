"""The section ``geometry``: cameras, depth, and points at rest."""

from typing import Annotated

from pydantic import Field, FiniteFloat, PositiveInt, field_validator

from everypoint.config.base import Options, Runtime
from everypoint.config.cost import PLAIN_MB, START, START_TORCH, TORCH_MB, Cost, Size
from everypoint.config.depth import ConstantDepth, Depth, DepthMethod, ParallaxDepth, parallax_cost

MAX_FRAMES = 20_000  # of one video


class GeometryOptions(Options):
    """Cameras and depth of each shot, and better tracks of the points at rest."""

    enabled: Runtime[bool] = Field(False, description="Run the stage geometry; `--geometry` does the same.")
    focal: Annotated[FiniteFloat, Field(gt=0)] | None = Field(
        None,
        description="The focal length in pixels of the original frames. null: estimated. `measure.lens` overrides it.",
    )
    depth: Depth | None = Field(
        None,
        description="A depth network or your own depth, such as {kind: zoedepth}. null: depth from parallax alone.",
    )
    depth_every: PositiveInt = Field(24, description="A depth network sees every n-th frame.")

    @field_validator("depth")
    @classmethod
    def _is_measured(cls, depth: DepthMethod | None) -> DepthMethod | None:
        if isinstance(depth, (ConstantDepth, ParallaxDepth)):
            raise ValueError("it must be a network or files; for depth from parallax alone, set it to null")
        return depth

    @property
    def needs_device(self) -> bool:
        """Whether a network runs, on a GPU where there is one."""
        return self.depth is not None and self.depth.needs_device

    def with_settling(self, tracking: Cost, size: Size, points: int) -> Cost:
        """The cost of a job that tracks points, with that of letting those at rest follow the cameras.

        The selection loads torch, unless the tracker has done so.
        """
        if not self.enabled:
            return tracking
        positions = size.frames * points
        more = {
            "single": 0.01 * size.frames + 80e-6 * positions,
            "megabytes": (100 if tracking.start >= START_TORCH else TORCH_MB) + 300e-6 * positions,
            "disk": 12 * positions,
        }
        return tracking._replace(**{name: getattr(tracking, name) + value for name, value in more.items()})

    def cost(self, size: Size) -> Cost:
        """What the stage takes for a whole video."""
        own = parallax_cost(size)
        if self.depth is None:
            return own._replace(start=START, megabytes=own.megabytes + PLAIN_MB)
        keys = -(-size.frames // self.depth_every) if self.needs_device else size.frames
        prior = self.depth.cost(size._replace(frames=keys))
        return prior._replace(megabytes=prior.megabytes + own.megabytes, single=own.single, disk=own.disk)
