"""Replaces :meth:`Chain.through` by compiled loops, and the products of the layers by oneDNN's."""

import contextlib
import importlib
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any, override

import torch
from torch import Tensor
from torch.utils._pytree import tree_leaves

from everypoint.motion.backends.base import Backend
from everypoint.motion.backends.cpu import layers
from everypoint.motion.backends.probe import Probe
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

_probe = Probe()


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
        if loops is not None and len(points) and _probe.agrees(loops.through, chain, points, passes[0].frame, parts):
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
