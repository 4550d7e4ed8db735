"""Notices an edit of a coupling, which a back end's own form of the whole chain would ignore."""

import logging
import weakref
from collections.abc import Callable, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.utils._pytree import tree_map_only

from everypoint.motion.layers.couplings import Chain, Pass
from everypoint.motion.layers.operations import plain

POINTS, NOISE, TOLERANCE = 32, 0.1, 1e-3  # of a probe; the tolerance is relative

type Through = Callable[[Chain, Tensor, Sequence[Pass], Any], Tensor]

logger = logging.getLogger(__name__)


class Probe:
    """Tries each chain once, and remembers the result."""

    def __init__(self) -> None:
        self._agreement = weakref.WeakKeyDictionary[Chain, bool]()

    @torch.no_grad()
    def agrees(self, through: Through, chain: Chain, points: Tensor, frame: Tensor, parts: Any) -> bool:
        """Whether ``through`` moves a few points both ways as the plain form does.

        The chain's ``parts`` get noise for that, since all forms agree where a chain is the identity.
        """
        if chain in self._agreement:
            return self._agreement[chain]
        generator = torch.Generator().manual_seed(0)
        noisy = tree_map_only(Tensor, lambda of: of + NOISE * torch.randn(of.shape, generator=generator).to(of), parts)
        trials = [(chain, points[:POINTS].detach(), [Pass(frame[:POINTS], back)], noisy) for back in (False, True)]
        found, true = (torch.stack([form(*given) for given in trials]) for form in (through, plain(Chain.through)))
        if not true.isfinite().all():  # which tells nothing about the fast form
            return True
        errors = ((found - true).norm(dim=-1) / true.norm(dim=-1).clamp(min=1)).flatten(1)
        self._agreement[chain] = bool(errors.median(1).values.max() <= TOLERANCE)
        if not self._agreement[chain]:
            logger.warning("%s runs in plain torch, which is slower: its compiled form differs", type(chain).__name__)
        return self._agreement[chain]
