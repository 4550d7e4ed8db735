"""A CUDA device that computes on the CPU, so that ordinary tests find tensors that were left on the wrong device.

Inside of :func:`fake_cuda`, torch reports a GPU. Its tensors are CPU tensors that are remembered as its own. They give
``cuda:0`` as their device, NumPy cannot read them, and they meet tensors of the CPU only where torch allows it. Their
values are real, so networks, optimiser steps with their backward pass, and read-outs run and can be compared with the
CPU's. The calls in which the host would wait for the device are counted.

Not seen: what CUDA's own kernels do, and what happens inside of torch's functions.

torch's ``FakeTensorMode`` has no values, so no stage could finish in it.
"""

import contextlib
from collections import Counter
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
import torch
from torch import Tensor
from torch.autograd.function import BackwardCFunction
from torch.multiprocessing.reductions import StorageWeakRef
from torch.overrides import TorchFunctionMode
from torch.utils._pytree import tree_leaves, tree_map

from everypoint.pipeline.jobs import devices

CPU, CUDA = "cpu", "cuda"
GETTERS = {
    Tensor.device.__get__: lambda place: torch.device("cuda", 0) if place == CUDA else torch.device(place),
    Tensor.is_cuda.__get__: lambda place: place == CUDA,
    Tensor.is_cpu.__get__: lambda place: place == CPU,
    Tensor.get_device: lambda place: 0 if place == CUDA else -1,
}
READS = {Tensor.numpy, Tensor.__array__}
INDEXING = {Tensor.__getitem__, Tensor.__setitem__, Tensor.index_put_, torch.index_put}  # places may be on the CPU
BETWEEN = {Tensor.copy_, Tensor.data.__set__, Tensor.new_tensor, torch.tensor, torch.as_tensor}  # take from anywhere
PLAIN = {torch.device, torch._has_compatible_shallow_copy_type, torch._C._nn._parse_to}  # compute nothing
MOVES = {Tensor.to, Tensor.cuda, Tensor.cpu, Tensor.pin_memory}
TOGETHER = {torch.stack, torch.cat, torch.concatenate}  # take no numbers of the CPU
ANSWERS = {  # the host needs their values, or the size of their result
    *("item", "tolist", "__bool__", "__float__", "__int__", "__index__", "equal", "allclose"),
    *("nonzero", "masked_select", "unique", "bincount"),
}


class _Generator(torch.Generator):
    """Random numbers for one device."""

    def __new__(cls, device: Any = CPU) -> _Generator:
        made = super().__new__(cls, CPU)
        made.place = torch.device(device).type
        return made


class _FakeCuda(TorchFunctionMode):
    def __init__(self) -> None:
        super().__init__()
        self._places: dict[int, tuple[StorageWeakRef, str]] = {}  # by storage, which views share
        self._backward: str | None = None  # where the loss is whose backward pass runs
        self.waits: Counter[str] = Counter()  # by the name of the function

    def place(self, tensor: Tensor) -> str:
        """The device of a tensor."""
        if tensor.device.type != CPU:
            return tensor.device.type  # meta
        unknown = CPU if self._backward is None else self._backward  # gradients come from torch, not from Python
        return self._places.get(tensor.untyped_storage()._cdata, (None, unknown))[1]

    def put(self, tensor: Tensor, place: str) -> None:
        """Remember a tensor as one of a device."""
        if tensor.device.type == CPU:
            storage = tensor.untyped_storage()
            self._places[storage._cdata] = StorageWeakRef(storage), place  # the reference keeps the number from reuse
            if len(self._places) > 100_000:
                self._places = {key: pair for key, pair in self._places.items() if not pair[0].expired()}

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = dict(kwargs or {})
        tensors = [value for value in tree_leaves((args, kwargs)) if isinstance(value, Tensor)]
        places = [self.place(tensor) for tensor in tensors]
        if func in PLAIN:
            return func(*args, **kwargs)
        if func in GETTERS:
            return GETTERS[func](places[0])
        if func in READS and places[0] == CUDA:
            raise TypeError("can't convert cuda:0 device type tensor to numpy. Use Tensor.cpu() first.")
        if func is Tensor.backward:
            return self._run_backward(places[0], *args, **kwargs)
        if func is Tensor.grad.__get__:
            found = func(*args)
            return found if found is None else self._placed(found, places[0], [])
        self._check(func, args, tensors, places, kwargs)
        asked = _asked(func, args, kwargs)
        common = CUDA if CUDA in places else CPU
        if func in BETWEEN:
            common = places[0] if isinstance(args[0], Tensor) and func is not torch.tensor else CPU
        target = asked or (places[0] if func in MOVES else common)
        if _waits(func, args, kwargs, places, target):
            self.waits[func.__name__] += 1
        kwargs.pop("pin_memory", None)
        args = tuple(CPU if isinstance(value, torch.device) and value.type == CUDA else value for value in args)
        if func is Tensor.to:
            args = args[0], *(CPU if isinstance(value, str) else value for value in args[1:])
        if kwargs.get("device") is not None and asked == CUDA:
            kwargs["device"] = CPU
        if func is Tensor.pin_memory:
            return args[0].clone()
        if func is Tensor.cuda:
            func, args = Tensor.to, (args[0], CPU)
        others = [tensor for tensor, place in zip(tensors, places, strict=True) if place != target]
        return _mapped(lambda value: self._placed(value, target, others), func(*args, **kwargs))

    def _placed(self, value: Any, place: str, others: list[Tensor]) -> Any:
        """``value``, remembered on its device; copied if it still shares memory with a tensor of another one."""
        if not isinstance(value, Tensor) or value.device.type != CPU:
            return value
        storage = value.untyped_storage()._cdata
        if any(other.untyped_storage()._cdata == storage for other in others if other.device.type == CPU):
            value = value.clone()
        if place != CPU or self._backward is not None or self.place(value) != place:
            self.put(value, place)
        return value

    def _check(self, func: Any, args: Any, tensors: list[Tensor], places: list[str], kwargs: dict[str, Any]) -> None:
        """Raise where torch would."""
        place = getattr(kwargs.get("generator"), "place", None)
        if place is not None and place != (_asked(func, args, kwargs) or (places or [CPU])[0]):
            raise RuntimeError(f"Expected a generator of another device, found one of {place}")
        if func in BETWEEN or func in MOVES or len(set(places)) < 2:
            return
        if func is Tensor.__setitem__ and not any(isinstance(value, Tensor) for value in tree_leaves(args[1])):
            return  # a copy
        if func in INDEXING and places[0] == CUDA:
            values = args[2:] if func is not Tensor.__getitem__ else ()
            tensors = [tensors[0], *(value for value in values if isinstance(value, Tensor))]
            places = [self.place(tensor) for tensor in tensors]
        numbers = func not in TOGETHER
        held = {place for tensor, place in zip(tensors, places) if place == CUDA or tensor.ndim or not numbers}
        if len(held) > 1:
            found = ", ".join(f"{list(tensor.shape)} on {place}" for tensor, place in zip(tensors, places))
            name = getattr(func, "__name__", func)
            raise RuntimeError(f"Expected all tensors to be on the same device, but {name} got {found}")

    def _run_backward(self, place: str, loss: Tensor, gradient: Tensor | None = None, **options: Any) -> None:
        self._backward, before = place, self._backward
        try:
            torch.autograd.backward(loss, gradient, **options)
        finally:
            self._backward = before


def _waits(func: Any, args: Any, kwargs: dict[str, Any], places: list[str], target: str) -> bool:
    """Whether a call, whose tensors are on ``places`` and whose result is on ``target``, makes the host wait."""
    if func in MOVES or func is Tensor.copy_:
        flags = (value for value in args if isinstance(value, bool))  # Module.to passes it by position
        return len({target, *places}) > 1 and not kwargs.get("non_blocking", next(flags, False))
    if target != CUDA:
        return False
    if func in (Tensor.new_tensor, torch.tensor, torch.as_tensor):
        return not (isinstance(args[-1], Tensor) and places[-1] == CUDA)
    if func in INDEXING:  # an index from the host is copied first, and a mask is counted
        indices = args[1] if isinstance(args[1], tuple) else (args[1],)
        masks = any(isinstance(index, Tensor) and index.dtype == torch.bool for index in indices)
        return masks or CPU in places or any(isinstance(index, (list, np.ndarray)) for index in indices)
    return getattr(func, "__name__", "") in ANSWERS


def _asked(func: Any, args: Any, kwargs: dict[str, Any]) -> str | None:
    """The device that a call names."""
    if func is Tensor.cuda:
        return CUDA
    if func in (Tensor.cpu, Tensor.pin_memory):
        return CPU
    named = [kwargs.get("device"), *(value for value in args if isinstance(value, torch.device))]
    if func is Tensor.to:
        named += [value for value in args[1:] if isinstance(value, str)]
        others = [value for value in args[1:] if isinstance(value, Tensor)]
        named += [other.device for other in others]
    device = next((value for value in named if value is not None), None)
    return None if device is None else torch.device(device).type


class _Event:
    """Everything has happened already."""

    def __init__(self, waits: Counter[str]) -> None:
        self._waits = waits

    def record(self, stream=None) -> None: ...

    def synchronize(self) -> None:
        self._waits["synchronize"] += 1


@contextlib.contextmanager
def fake_cuda(free_bytes: int = 11 * 2**30) -> Iterator[Counter[str]]:
    """Let torch report one GPU, which this process computes on. Yields the host's waits, by function."""
    mode = _FakeCuda()

    def refuse(*_: Any) -> None:
        raise RuntimeError("the fake device has no graphs")

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(devices.STAND_INS, "")  # nothing to share with other processes
        patch.setattr(devices, "likely", lambda: True)
        patch.setattr(torch, "Generator", _Generator)
        replaced = {"is_available": lambda: True, "device_count": lambda: 1, "current_device": lambda: 0}
        replaced |= {name: lambda *_: None for name in ("empty_cache", "is_current_stream_capturing")}
        replaced |= {name: lambda *_: 0 for name in ("memory_reserved", "memory_allocated")}
        for name, value in {
            **replaced,
            "Event": lambda: _Event(mode.waits),
            "synchronize": lambda *_: _Event(mode.waits).synchronize(),
            "current_stream": lambda *_: None,
            "CUDAGraph": refuse,
            "get_device_name": lambda *_: "Mock GPU",
            "get_device_capability": lambda *_: (8, 0),
            "mem_get_info": lambda *_: (free_bytes, 80 * 2**30),
        }.items():
            patch.setattr(torch.cuda, name, value)
        stream = SimpleNamespace(is_capturing=lambda: False)  # which torch's optimisers ask
        patch.setattr(torch.accelerator, "current_stream", lambda *_: stream)
        backward = BackwardCFunction.apply
        with mode:

            def watched(*given: Any) -> Any:  # torch runs backward passes that are written in Python without the mode
                with mode:
                    return backward(*given)

            patch.setattr(BackwardCFunction, "apply", watched)
            yield mode.waits


def _mapped(work: Any, value: Any) -> Any:
    """``tree_map``, which alone would turn a shape into a plain tuple."""
    return value if isinstance(value, torch.Size) else tree_map(work, value)
