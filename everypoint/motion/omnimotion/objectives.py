"""What each OmniMotion preset minimises. The paper's terms come first: L = L_flo + l_pho L_pho + l_reg L_reg.

The formulas are in :mod:`losses`. A key is the term's name in the log, and usually that of its weight's option.
"""

from collections.abc import Container
from typing import Any

import torch
from torch import Tensor

from everypoint.config.tracking.long_tracks import TrackLosses
from everypoint.geometry import inside_index
from everypoint.motion.omnimotion import losses
from everypoint.motion.omnimotion.bijection import FrameParts
from everypoint.motion.omnimotion.model import OmniMotionModel, Ray, Traced
from everypoint.motion.training.batches import Batch
from everypoint.motion.training.on_tracks import SurfacePoints, depth_terms

ON_SURFACE = 10.0  # weight of the cross-entropy between a ray's weights and the surface
Terms = dict[str, Tensor]


def published(
    model: OmniMotionModel, batch: Batch, traced: Traced, colours: Tensor, parts: FrameParts, active: Container[str]
) -> Terms:
    """``omnimotion`` and ``omnimotion-lite``, before the weights of :mod:`schedules`. ``colours`` are the true ones."""
    pairs, size = model.options.sampler.pairs, model.frame_size
    terms = {"flow": losses.flow(traced.xy, batch.xy_j, batch.omega, size)}  # L_flo
    if "colour" in active:  # L_pho
        terms["colour"] = losses.photometric(*_by_pair(pairs, traced.colour, colours, inside_index(batch.xy_i, *size)))
    if "acceleration" in active:  # L_reg
        terms["acceleration"] = acceleration_of(model, batch.i, traced, parts, pairs)
    return terms | _auxiliary(model, batch, traced, pairs, active)


def _auxiliary(model: OmniMotionModel, batch: Batch, traced: Traced, pairs: int, active: Container[str]) -> Terms:
    """The further terms of the paper's supplement and code."""
    terms = {}
    if "flow_difference" in active:
        inside = inside_index(traced.xy, *model.frame_size)
        terms["flow_difference"] = losses.flow_difference(*_by_pair(pairs, traced.xy, batch.xy_j, batch.omega, inside))
    terms["depth_range"] = losses.depth_range(traced.mapped[..., 2], model.near, model.far)
    if "distortion" in active:
        terms["distortion"] = losses.distortion(traced.masked, traced.depths)
    return terms


def with_depth_maps(
    model: Any, batch: Batch, traced: Any, prior: Tensor, parts: FrameParts, active: Container[str]
) -> Terms:
    """``omnimotion-depth``, before its weights. It renders nothing, so depth terms replace L_pho."""
    pairs, points = model.options.sampler.pairs, model.options.sampler.points
    terms = {"flow": losses.point_distance(*_by_pair(pairs, traced.xy, batch.xy_j, (batch.omega > 0).float()))}  # L_flo
    if "depth" in active:
        terms["depth"] = losses.depth_agreement(traced.z, model.depth(batch.xy_j, batch.j), ~batch.occluded, points)
    if "depth_prior" in active:
        frames = batch.j[::points]
        terms["depth_prior"] = losses.depth_prior(model.depth.maps()[frames], prior[frames])
    if "acceleration" in active:  # L_reg
        terms["acceleration"] = acceleration_of(model, batch.i, traced, parts, pairs)
    terms["depth_range"] = losses.depth_range(traced.mapped[..., 2], model.near, model.far)
    return terms


def fast_surface(points: SurfacePoints, batch: Batch, weights: TrackLosses) -> Terms:
    """``omnimotion-fast`` in phases 1 and 3, weighted: L_flo of points on the surface, then depth and occlusion."""
    flow = losses.robust_flow(points.xy, batch.xy_j, batch.omega, weights.scale)  # L_flo
    return {"flow": flow} | depth_terms(points, batch, weights)


def fast_field(model: OmniMotionModel, ray: Ray | Traced, colours: Tensor, surface: Tensor) -> Terms:
    """``omnimotion-fast`` in phases 2 and 3, weighted: rays render the true ``colours``, and end on the ``surface``."""
    every = torch.ones_like(surface, dtype=torch.bool)
    spacing = (model.far - model.near) / (model.samples - 1)
    return {
        "colour": model.options.losses.colour * losses.photometric(*_by_pair(1, ray.colour, colours, every)),  # L_pho
        "surface": ON_SURFACE * losses.on_surface(ray.weights, ray.depths, surface, spacing),
    }


def fast_rays(model: OmniMotionModel, batch: Batch, traced: Traced, parts: FrameParts, scale: float) -> Terms:
    """``omnimotion-fast`` in phase 3, weighted: the other published terms, with a robust L_flo of this ``scale``."""
    weights = dict(model.options.losses)
    terms = {"ray_flow": weights["flow"] * losses.robust_flow(traced.xy, batch.xy_j, batch.omega, scale)}  # L_flo
    if weights["acceleration"]:  # L_reg
        terms["acceleration"] = weights["acceleration"] * acceleration_of(model, batch.i, traced, parts, pairs=1)
    return terms | {name: weights[name] * term for name, term in _auxiliary(model, batch, traced, 1, weights).items()}


def _by_pair(pairs: int, *values: Tensor) -> list[Tensor]:
    return [value.unflatten(0, (pairs, -1)) for value in values]


def acceleration_of(model: Any, i: Tensor, traced: Any, parts: FrameParts, pairs: int) -> Tensor:
    """Acceleration of the samples ``traced`` from frames i [R], for a quarter of the rays of each of the pairs."""
    frame, here, points = (losses.first_points(values, pairs) for values in (i, traced.local, traced.canonical))
    last = model.frames - 1
    neighbours = torch.cat([frame - 1, frame + 1]).clamp(0, last)
    before, after = model.bijection.local(torch.cat([points, points]), neighbours, parts).to(here.dtype).chunk(2)
    return losses.acceleration(before, here, after, (frame > 0) & (frame < last))
