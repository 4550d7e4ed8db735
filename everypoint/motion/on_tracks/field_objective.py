"""What ``omnimotion-fast`` and ``omnimotion-raft`` minimise along rays. The terms are weighted.

In phases 1 and 3, points on the surface also have the terms of :mod:`everypoint.motion.training.on_tracks`.
"""

import torch
from torch import Tensor

from everypoint.motion.layers.reductions import robust_distance
from everypoint.motion.omnimotion import losses
from everypoint.motion.omnimotion.method import (
    FrameParts,
    OmniMotionModel,
    Ray,
    Terms,
    Traced,
    acceleration_of,
    auxiliary_terms,
    by_pair,
)
from everypoint.motion.training.batches import Batch

ON_SURFACE = 10.0  # weight of the cross-entropy between a ray's weights and the surface


def field_terms(model: OmniMotionModel, ray: Ray | Traced, colours: Tensor, surface: Tensor) -> Terms:
    """Phases 2 and 3: rays render the true ``colours``, and end on the ``surface``."""
    every = torch.ones_like(surface, dtype=torch.bool)
    spacing = (model.far - model.near) / (model.samples - 1)
    return {
        "colour": model.options.losses.colour * losses.photometric(*by_pair(1, ray.colour, colours, every)),  # L_pho
        "surface": ON_SURFACE * on_surface(ray.weights, ray.depths, surface, spacing),
    }


def ray_terms(model: OmniMotionModel, batch: Batch, traced: Traced, parts: FrameParts, scale: float) -> Terms:
    """Phase 3: the other published terms, with a robust L_flo of this ``scale``."""
    weights = dict(model.options.losses)
    terms = {"ray_flow": weights["flow"] * robust_distance(traced.xy, batch.xy_j, batch.omega, scale)}  # L_flo
    if weights["acceleration"]:  # L_reg
        terms["acceleration"] = weights["acceleration"] * acceleration_of(model, batch.i, traced, parts, pairs=1)
    further = auxiliary_terms(model, batch, traced, 1, weights)
    return terms | {name: weights[name] * term for name, term in further.items()}


def on_surface(weights: Tensor, depths: Tensor, surface: Tensor, spacing: float) -> Tensor:
    """Cross-entropy that pulls the weights [R, K] of samples at ``depths`` to within a spacing of the surface [R]."""
    target = (1 - (depths - surface[:, None]).abs() / spacing).relu()
    target = target / target.sum(1, keepdim=True).clamp(min=1e-6)
    return -(target * (weights + 1e-6).log()).sum(1).mean()
