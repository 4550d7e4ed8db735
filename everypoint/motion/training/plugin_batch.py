"""What a plug-in's loss or sampling rule gets in each step."""

import functools
from typing import Any, NamedTuple

from torch import Tensor

from everypoint.errors import ConfigError
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.model import Transported
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.video import TrainingVideo


class TrainingRays(NamedTuple):
    """The N rays that a step of OmniMotion has rendered in the frames ``batch.i``, with K samples from near to far.

    They are those of the built-in losses, and have the same gradients.

    Attributes:
        xy: [N, 2], their positions. While only the field learns, these lie beside ``batch.xy_i``.
        depths: [N, K], the pseudo-depths of the samples.
        canonical: [N, K, 3], their canonical points.
        opacities: [N, K], from 0 to 1.
        colours: [N, K, 3], RGB from 0 to 1.
        weights: [N, K], the share of each sample in its ray.
        rendered: [N, 3], the weighted sum of the colours.
    """

    xy: Tensor
    depths: Tensor
    canonical: Tensor
    opacities: Tensor
    colours: Tensor
    weights: Tensor
    rendered: Tensor


class TrainingBatch:
    """The N matches of a training step, as a loss or a sampling rule gets them. See docs/change-omnimotion.md.

    Positions are raster pixels of the original frames. In a temporal window, frames count from its start.
    Predictions are computed on first use, and have gradients in a loss.

    Attributes:
        xy_i: [N, 2], points in the frames ``i`` [N].
        xy_j: [N, 2], their matches in the frames ``j`` [N].
        visible: bool [N], whether both frames show the point. Other matches are guesses.
        step: a scalar tensor, counted from 0 and below ``steps``.
        model: has ``map``, ``canonical`` and ``from_canonical`` as :class:`Model` does, ``depth(xy, t)``, the number
            of ``frames`` and their ``size`` (H, W). It clamps frame numbers.
        video: the :class:`TrainingVideo`, which reads colours, features, depth and your own arrays.
    """

    def __init__(
        self,
        matches: Batch,
        model: PixelMap,
        step: Tensor,
        steps: int,
        video: TrainingVideo | None = None,
        rays: TrainingRays | None = None,
    ) -> None:
        self.i, self.j = matches.i, matches.j
        self.xy_i, self.xy_j = model.to_pixels(matches.xy_i), model.to_pixels(matches.xy_j)
        self.visible = ~matches.occluded
        self.model, self.step, self.steps, self.video = model, step, steps, video
        self._rays = rays

    @property
    def rays(self) -> TrainingRays:
        """The :class:`TrainingRays` of the matches. A loss declares them with ``@Training(rays=True)``."""
        if self._rays is None:
            raise ConfigError("it has not declared the rays", cure="make it a loss with @Training(rays=True)")
        return self._rays

    @functools.cached_property
    def _mapped(self) -> Transported:
        return self.model.map_with_depth(self.xy_i, self.i, self.j)

    @property
    def predicted(self) -> Tensor:
        """The positions [N, 2] in the frames j to which the model maps the points."""
        return self._mapped.xy

    @property
    def predicted_depth(self) -> Tensor:
        """Their pseudo-depths [N] there."""
        return self._mapped.z

    @property
    def depth(self) -> Tensor:
        """The pseudo-depths [N] of the points in the frames i."""
        return self.model.depth(self.xy_i, self.i)

    @property
    def canonical(self) -> Tensor:
        """Their canonical points [N, 3]."""
        return self.model.canonical(self.xy_i, self.i)


def training_rays(xy: Tensor, rays: Any) -> TrainingRays:
    """OmniMotion's ``Ray`` or ``Traced`` in float32, through the pixels ``xy`` of the original frames."""
    values = rays.depths.expand_as(rays.weights), rays.canonical, rays.alpha, rays.colours, rays.weights, rays.colour
    return TrainingRays(xy, *(value.float() for value in values))
