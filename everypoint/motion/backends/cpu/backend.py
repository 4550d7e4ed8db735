"""Replaces :meth:`Chain.through` by compiled loops, and the products of the layers by oneDNN's."""

import contextlib
import importlib
import logging
import weakref
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any, override

import torch
from torch import Tensor
from torch.utils._pytree import tree_leaves, tree_map_only

from everypoint.motion.backends.base import Backend
from everypoint.motion.backends.cpu import layers
from everypoint.motion.cadex.method import CadexBijection
from everypoint.motion.layers.couplings import Chain, Pass
from everypoint.motion.layers.linear import dense, perceptron
from everypoint.motion.layers.operations import plain, run_by
from everypoint.motion.omnimotion.method import NvpBijection
from everypoint.motion.omnimotion.networks import GaborNet
from everypoint.motion.on_tracks.lattice import LatticeBijection

# The modules of the loops, which are slow to import. Each has the functions ``suits`` and ``through``.
LOOPS = {NvpBijection: "omnimotion", CadexBijection: "cadex", LatticeBijection: "lattice"}
POINTS_AT_ONCE = 16384  # of a plain pass, to fit the cache; with fewer, the additional calls cost more than it saves
PROBES, PROBE_NOISE, PROBE_TOLERANCE = 32, 0.1, 1e-3  # points that compare the loops with the plain form

logger = logging.getLogger(__name__)
_agreement = weakref.WeakKeyDictionary[Chain, bool]()


class Cpu(Backend):
    """Without ``training``, only the lattices use their loops. The others would take longer to compile than to run."""

    def __init__(self, *, training: bool) -> None:
        super().__init__("float32")
        self._training = training
        self._forms: dict[Any, Callable[..., Tensor]] = {
            Chain.through: self._through,
            GaborNet.forward: layers.gabor_net,
            perceptron: layers.perceptron,
            dense: layers.dense,
        }

    @override
    def running(self) -> contextlib.AbstractContextManager[None]:
        return run_by(self._run)

    def _run(self, operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        return (self._forms.get(operation) or plain(operation))(*arguments, **options)

    def _through(self, chain: Chain, points: Tensor, passes: Sequence[Pass], parts: Any) -> Tensor:
        """Carry points by the chain's loops if it has some, and else plainly, in pieces that fit the cache."""
        loops = self._loops(chain, parts)
        if loops is not None and len(points) and _agrees(loops, chain, points, passes[0].frame, parts):
            return loops.through(chain, points, passes, parts)
        samples_per_ray, found = points.shape[1:-1].numel(), []
        at_once = max(POINTS_AT_ONCE // samples_per_ray, 1)
        for rows in (slice(first, first + at_once) for first in range(0, max(len(points), 1), at_once)):
            own = [Pass(frame[rows], inverse) for frame, inverse in passes]
            found.append(plain(Chain.through)(chain, points[rows], own, parts))
        return torch.cat(found)

    def _loops(self, chain: Chain, parts: Any) -> ModuleType | None:
        """The module whose loops can run a chain, if there is one. They need weights in float32."""
        name = next((name for kind, name in LOOPS.items() if isinstance(chain, kind)), None)
        is_worthwhile = self._training or name == "lattice"
        if name is None or not is_worthwhile or tree_leaves(parts)[0].dtype != torch.float32:
            return None
        loops = importlib.import_module(f"{__package__}.{name}")
        return loops if loops.suits(chain) else None


@torch.no_grad()
def _agrees(loops: ModuleType, chain: Chain, points: Tensor, frame: Tensor, parts: Any) -> bool:
    """Whether the loops move a few points both ways as the plain form does. They would ignore an edit of a coupling.

    Each chain is tried once. Its ``parts`` get noise for that, since all forms agree where a chain is the identity.
    """
    if chain in _agreement:
        return _agreement[chain]
    generator = torch.Generator().manual_seed(0)
    noisy = tree_map_only(Tensor, lambda of: of + PROBE_NOISE * torch.randn(of.shape, generator=generator), parts)
    trials = [(chain, points[:PROBES].detach(), [Pass(frame[:PROBES], inverse)], noisy) for inverse in (False, True)]
    found, true = (torch.stack([form(*given) for given in trials]) for form in (loops.through, plain(Chain.through)))
    if not true.isfinite().all():  # which tells nothing about the loops
        return True
    errors = ((found - true).norm(dim=-1) / true.norm(dim=-1).clamp(min=1)).flatten(1)
    _agreement[chain] = bool(errors.median(1).values.max() <= PROBE_TOLERANCE)
    if not _agreement[chain]:
        logger.warning("%s runs in plain torch, which is slower: its compiled loops differ", type(chain).__name__)
    return _agreement[chain]
