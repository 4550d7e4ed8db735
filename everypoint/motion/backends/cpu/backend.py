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
from everypoint.motion.lattice.model import LatticeBijection
from everypoint.motion.layers.couplings import Chain, Pass
from everypoint.motion.layers.linear import dense, perceptron
from everypoint.motion.layers.operations import plain, run_by
from everypoint.motion.omnimotion.method import NvpBijection
from everypoint.motion.omnimotion.networks import GaborNet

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
        loops = self._loops(chain, parts)
        if loops is not None and _agrees(loops, chain, points, passes, parts):
            return loops.through(chain, points, passes, parts)
        rows = max(POINTS_AT_ONCE // points.shape[1:-1].numel(), 1)
        pieces = (slice(first, first + rows) for first in range(0, max(len(points), 1), rows))
        return torch.cat([plain(Chain.through)(chain, *_some(points, passes, piece), parts) for piece in pieces])

    def _loops(self, chain: Chain, parts: Any) -> ModuleType | None:
        """The module whose loops can run a chain, if there is one."""
        name = next((name for kind, name in LOOPS.items() if isinstance(chain, kind)), None)
        if name is None or not (self._training or name == "lattice") or tree_leaves(parts)[0].dtype != torch.float32:
            return None
        loops = importlib.import_module(f"{__package__}.{name}")
        return loops if loops.suits(chain) else None


def _some(points: Tensor, passes: Sequence[Pass], rows: slice) -> tuple[Tensor, list[Pass]]:
    return points[rows], [Pass(frame[rows], inverse) for frame, inverse in passes]


def _agrees(loops: ModuleType, chain: Chain, points: Tensor, passes: Sequence[Pass], parts: Any) -> bool:
    """Whether the loops move a few points as the plain form does. They would ignore someone's edit of a coupling.

    Each chain is tried once. Its ``parts`` get noise for that, since all forms agree where a chain is the identity.
    """
    if chain not in _agreement and len(points):
        generator = torch.Generator().manual_seed(0)

        def noisy(part: Tensor) -> Tensor:
            return part + PROBE_NOISE * torch.randn(part.shape, generator=generator)

        with torch.no_grad():
            given = chain, *_some(points.detach(), passes[:1], slice(PROBES)), tree_map_only(Tensor, noisy, parts)
            found, true = loops.through(*given), plain(Chain.through)(*given)
        error = ((found - true).norm(dim=-1) / true.norm(dim=-1).clamp(min=1)).median()
        _agreement[chain] = not error > PROBE_TOLERANCE
        if not _agreement[chain]:
            logger.warning("%s runs in plain torch, which is slower: its compiled loops differ", type(chain).__name__)
    return _agreement.get(chain, False)
