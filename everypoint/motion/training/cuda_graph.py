"""Records an optimiser step as a CUDA graph and replays it, which removes the overhead of launching each operation.

A graph repeats the recorded operations on the same memory. Python code does not run again, so everything that changes
between steps must be a tensor. Steps that run the same operations belong to one *phase*. A new phase starts, for
example, when a loss term sets in or when codes are frozen. Phases never return, so one graph exists at a time.

The first steps of a phase run normally, because CUDA requires a warm-up before recording. Recording itself computes
nothing: the first replay performs the recorded step. If anything of this fails, steps run without graphs from then on.
Sources: the documentation of ``torch.cuda.graph``, and NVIDIA's checklist for CUDA graphs in PyTorch.
"""

from __future__ import annotations

import contextlib
import gc
import logging
from collections.abc import Callable, Hashable, Sequence
from typing import Any

import torch
from torch import Tensor

from everypoint.errors import ResourceError, TrainingError, first_line

logger = logging.getLogger(__name__)
WARM_UP = 3  # steps of a phase before it is recorded
Work = Callable[[Any, Any, Tensor], dict[str, Tensor]]


class CudaGraph:
    """A CUDA graph with its own memory. Tests on a CPU replace it."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._graph = torch.cuda.CUDAGraph()
        self._stream = torch.cuda.Stream(device)

    def warm(self, work: Callable[[], dict[str, Tensor]]) -> dict[str, Tensor]:
        """Run ``work`` on the stream that will record it."""
        outside = torch.cuda.current_stream(self._device)
        self._stream.wait_stream(outside)
        with torch.cuda.stream(self._stream):
            found = work()
        outside.wait_stream(self._stream)
        return found

    def record(self, work: Callable[[], dict[str, Tensor]]) -> dict[str, Tensor]:
        """Record ``work`` without running it; returns the tensors that each replay fills."""
        with torch.cuda.device(self._device), contextlib.ExitStack() as restoring:
            restoring.callback(torch.cuda.set_stream, torch.cuda.current_stream())  # torch forgets it on a failure
            if gc.isenabled():  # collecting another graph would invalidate this recording
                gc.disable()
                restoring.callback(gc.enable)
            try:
                with torch.cuda.graph(self._graph, stream=self._stream):
                    return work()
            except RuntimeError:  # torch's generator would go on as if it were recorded, and refuse every draw
                generator = torch.cuda.default_generators[torch.cuda.current_device()]
                generator.graphsafe_set_state(generator.clone_state())
                raise

    def replay(self) -> None:
        """Run the recorded operations; the host does not wait."""
        self._graph.replay()

    def release(self) -> None:
        """Wait for the last replay and free the memory."""
        torch.cuda.synchronize(self._device)
        self._graph.reset()


class CapturedStep:
    """Runs ``work(phase, given, numbers)``, as a graph once the phase has warmed up.

    Args:
        work: computes a step from tensors and returns scalars by name. Everything else that it reads or writes must
            stay at the same place in memory.
        device: that runs the step.
        graph: makes an empty graph on the device.
        required: whether a failure is an error. Otherwise the caller runs this step and all later ones, after one
            warning.
    """

    def __init__(
        self,
        work: Work,
        device: torch.device,
        graph: Callable[[torch.device], CudaGraph] = CudaGraph,
        *,
        required: bool = False,
    ) -> None:
        self._work, self._device, self._make, self._required = work, device, graph, required
        self.recorded, self.replayed = 0, 0  # phases; steps
        self._graph: CudaGraph | None = None
        self._warming = self.has_failed = False
        self.forget()

    def __call__(self, phase: Hashable, given: Any, numbers: Sequence[float]) -> dict[str, Tensor] | None:
        """Scalars of a step, or None if graphs do not work here and the caller must run the step itself.

        Args:
            phase: identifies the operations of the step.
            given: (nested) named tuples of tensors. Other shapes start a new phase.
            numbers: everything else that the step depends on.

        Raises :class:`ResourceError` if graphs do not work here and ``required`` is set. Running out of memory during
        the warm-up is no failure of graphs, so that error passes.
        """
        if self.has_failed:
            return None
        try:
            return self._run(phase, given, numbers)
        except (RuntimeError, TrainingError) as error:  # CUDA's, also inside a plug-in; a bug recurs without the graph
            if self._warming and isinstance(error, torch.OutOfMemoryError):
                raise
            reason = first_line(_first_failure(error))
            if self._required:
                raise ResourceError(
                    "the optimiser's step cannot be captured in a CUDA graph", reason, "set optimize.capture: auto"
                ) from error
            logger.warning("the step cannot be captured in a CUDA graph and runs without one: %s", reason)
        self.has_failed, self._graph = True, None  # not released: after an error CUDA may refuse that too
        self.forget()
        return None

    def _run(self, phase: Hashable, given: Any, numbers: Sequence[float]) -> dict[str, Tensor]:
        key = phase, tuple(tensor.shape for tensor in leaves(given))
        self._warming = key != self._key or self._warm < WARM_UP
        if key != self._key:
            self._begin(key, given, len(numbers))
        self._fill(given, numbers)

        def work() -> dict[str, Tensor]:
            return self._work(phase, self._given, self._numbers)

        if self._warm < WARM_UP:
            self._warm += 1
            return self._graph.warm(work)
        if self._result is None:
            self._result = self._graph.record(work)
            self.recorded += 1
        self._graph.replay()
        self.replayed += 1
        copies = torch.stack(list(self._result.values())).unbind()  # the next replay overwrites the results
        return dict(zip(self._result, copies, strict=True))

    def forget(self) -> None:
        """Drop the graph, because tensors that the work reads or writes have moved."""
        if self._graph is not None:
            self._graph.release()
        self._graph, self._key, self._result, self._warm = None, None, None, 0
        self._given: Any = None
        self._numbers = torch.empty(0)

    def _begin(self, key: Hashable, given: Any, numbers: int) -> None:
        self.forget()
        self._key, self._graph = key, self._make(self._device)
        self._given = mapped(torch.empty_like, given)
        # the optimiser takes rates in double precision on a CPU, in single precision on CUDA
        kind = torch.float32 if self._device.type == "cuda" else torch.float64
        self._numbers = torch.empty(numbers, dtype=kind, device=self._device)

    def _fill(self, given: Any, numbers: Sequence[float]) -> None:
        """Copy the step's input to the graph's memory; pinned memory keeps the host from waiting."""
        for mine, theirs in zip(leaves(self._given), leaves(given), strict=True):
            mine.copy_(theirs)
        pinned = self._device.type == "cuda"
        self._numbers.copy_(torch.tensor(numbers, dtype=self._numbers.dtype, pin_memory=pinned), non_blocking=True)


def _first_failure(error: BaseException) -> BaseException:
    """The error within a recording. Ending that recording then raises a second one, which names no cause."""
    return error.__context__ if error.__context__ and "previous error during capture" in str(error) else error


def captured_step(work: Work, choice: str, device: torch.device) -> CapturedStep | None:
    """A :class:`CapturedStep` if the option ``optimize.capture`` wants one for this device; else None.

    Raises :class:`ResourceError` if the option is ``always`` and the device is not a CUDA device.
    """
    if choice == "never" or (choice == "auto" and device.type != "cuda"):
        return None
    if device.type != "cuda":
        raise ResourceError(
            "optimize.capture is always", f"the device is {device.type}, but only CUDA has graphs", "set it to auto"
        )
    return CapturedStep(work, device, required=choice == "always")


def leaves(given: Any) -> list[Tensor]:
    """All tensors in nested tuples; None contributes nothing."""
    if given is None:
        return []
    return [given] if isinstance(given, Tensor) else [tensor for part in given for tensor in leaves(part)]


def mapped(function: Callable[[Tensor], Tensor], given: Any) -> Any:
    """Nested named tuples with ``function`` applied to every tensor."""
    if given is None:
        return None
    if isinstance(given, Tensor):
        return function(given)
    return type(given)(*(mapped(function, part) for part in given))
