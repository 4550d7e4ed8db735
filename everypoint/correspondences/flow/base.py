"""The interface of flow back-ends.

A back-end is the module that an option class of :mod:`everypoint.config.flow` names as its ``implementation``. It binds
``BACKEND`` to a class with the interface of :class:`FlowBackend`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Protocol, runtime_checkable

import numpy as np

from everypoint.config.flow import FlowMethod

if TYPE_CHECKING:
    import torch

    from everypoint.correspondences.flow.coarse import CoarseFlow


class FlowSession(Protocol):
    """Computes the flows of one video. It may cache data about frames, within bounded memory."""

    def flows(self, source: int, targets: Sequence[int]) -> np.ndarray:
        """Flows float32 [n, H, W, 2] from ``source`` to each target, in pixels.

        Index point p of ``source`` moves to p + flow(p) in the target. The result depends only on the frames, the
        options and the arguments, not on earlier calls.
        """
        ...


@runtime_checkable
class GroupedFlows(Protocol):
    """Extra methods of sessions that compute several sources at once; see :mod:`.flow.sweeps`."""

    group_size: int  # sources that are computed together

    def group_flows(
        self, plan: Mapping[int, Sequence[int]], advance: Callable[[int], None]
    ) -> Iterator[tuple[int, np.ndarray]]:
        """Yield each source of ``plan`` {source: targets} with its flows [n, H, W, 2], as soon as they are complete.

        The flows are encoded (int16, :func:`.flows.encode_flow`). ``advance`` is called with the
        number of finished pairs. The flows of a source depend only on the frames, the options and its group, which is
        one of the :func:`.sweeps.source_groups` of the plan.
        """
        ...


@runtime_checkable
class CoarseFlows(Protocol):
    """Extra methods of sessions of a cheap method that searches on a coarser grid, which saves memory."""

    def grid(self, gap: int) -> tuple[int, int]:
        """The size (h, w) of the flows over ``gap`` frames."""
        ...

    def coarse(self, source: int, target: int, read: Callable[[int, int], CoarseFlow] | None = None) -> CoarseFlow:
        """One flow on its grid. ``read`` returns shorter flows from a cache."""
        ...


class FlowBackend(Protocol):
    """A method that computes flows, with its options and its device."""

    def __init__(self, options: FlowMethod, device: torch.device | str) -> None: ...

    def open(self, frames: np.ndarray) -> FlowSession:
        """Start a session for frames uint8 [T, H, W, 3] RGB."""
        ...
