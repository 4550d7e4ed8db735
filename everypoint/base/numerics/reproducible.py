"""Layers and settings that make networks give the same bits on every run, as far as torch allows."""

from __future__ import annotations

import contextlib
import os
import platform
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextvars import ContextVar
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.host.threads import in_threads, torch_on_one_thread

AT_ONCE = 4  # items that are computed side by side, each of which needs memory
_OPEN_PRECISIONS: list[str] = []  # of the blocks of products_in that have not ended, in any thread


class Pointwise(nn.Module):
    """A 1x1 convolution as a matrix product, for inference. It costs the same, and its bits vary less with the threads.

    On a CPU, torch's 1x1 convolution may split the sum over input channels among the threads, and then the last bit
    depends on their number. We have not seen this with larger kernels. Matrix products mostly avoid it: with
    AVX-512, RAFT gives equal bits on one and two threads. With AVX2 alone or more threads, there is no guarantee.
    """

    def __init__(self, convolution: nn.Conv2d) -> None:
        super().__init__()
        self.stride = convolution.stride
        self.out_channels = convolution.out_channels
        self.register_buffer("weight", convolution.weight[:, :, 0, 0].detach().clone())
        bias = convolution.bias
        self.register_buffer("bias", None if bias is None else bias.detach().clone())

    def forward(self, x: Tensor) -> Tensor:
        """Map [B, C, H, W] to [B, D, H / stride, W / stride], channels_last in memory."""
        rows = x[:, :, :: self.stride[0], :: self.stride[1]].permute(0, 2, 3, 1)
        return F.linear(rows, self.weight, self.bias).permute(0, 3, 1, 2)


class Rows(nn.Module):
    """A linear layer for inference that uses :func:`linear`."""

    def __init__(self, layer: nn.Linear) -> None:
        super().__init__()
        self.in_features, self.out_features = layer.in_features, layer.out_features
        self.register_buffer("weight", layer.weight.detach())
        self.register_buffer("bias", None if layer.bias is None else layer.bias.detach())

    def forward(self, x: Tensor) -> Tensor:
        """Map values [..., inputs] to [..., outputs]."""
        return linear(x, self.weight, self.bias)


def replace_linear(module: nn.Module) -> None:
    """Replace every linear layer of ``module`` by :class:`Rows`."""
    replace_layers(module, lambda child: type(child) is nn.Linear, Rows)  # a subclass may compute something else


def replace_pointwise(module: nn.Module) -> None:
    """Replace every plain 1x1 convolution of ``module`` by :class:`Pointwise`."""
    replace_layers(module, _is_pointwise, Pointwise)


def _is_pointwise(module: nn.Module) -> bool:
    plain = isinstance(module, nn.Conv2d) and module.kernel_size == (1, 1) and module.groups == 1
    return plain and module.padding in ((0, 0), "valid")


def replace_layers(module: nn.Module, fits: Callable[[Any], bool], convert: Callable[[Any], nn.Module]) -> None:
    """Replace every layer of ``module`` that ``fits`` by what ``convert`` makes of it."""
    for name, child in module.named_children():
        if fits(child):
            setattr(module, name, convert(child))
        else:
            replace_layers(child, fits, convert)


_SMALL = ContextVar("small", default=0)  # multiplications
_PRODUCT = getattr(torch.ops.mkldnn, "_linear_pointwise", None) if torch.backends.mkldnn.is_available() else None


def suit_processor() -> None:
    """Switch off oneDNN in this process on an x86 processor without AVX2, such as the default one of a virtual machine.

    There torch's own code is faster; some versions of oneDNN have only their reference code for it.
    """
    allowed = os.environ.get("ONEDNN_MAX_CPU_ISA", "").upper()
    narrow = not torch.backends.cpu.get_cpu_capability().startswith("AVX") or allowed in ("SSE41", "AVX")
    if narrow and _is_x86():
        torch.backends.mkldnn.enabled = False


def _is_x86() -> bool:
    return platform.machine().lower() in ("x86_64", "amd64")


def fast(x: Tensor) -> bool:
    """Whether products of ``x`` go through oneDNN: float32 on an x86 processor.

    oneDNN uses the widest instructions from AVX2 on. torch's own product reaches half that speed on processors it
    is not tuned for. On ARM, oneDNN would run these products in its slow reference code.
    """
    available = _PRODUCT is not None and torch.backends.mkldnn.enabled and _is_x86()
    return available and x.device.type == "cpu" and x.dtype == torch.float32 and x.numel() > 0


@contextlib.contextmanager
def small_products_by_torch() -> Iterator[None]:
    """For a block on one thread: leave those products to torch for which oneDNN prepares longer than it saves."""
    token = _SMALL.set(2**23)
    try:
        yield
    finally:
        _SMALL.reset(token)


def product(x: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """Rows ``x`` [M, inputs] times ``weight``^T [inputs, outputs], without gradients; see :func:`fast`.

    Both may be transposed views.
    """
    if x.numel() * len(weight) <= _SMALL.get() or not fast(x):
        return F.linear(x, weight, bias)
    return _PRODUCT(x, weight, bias, "none", [], "")


def linear(x: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """Values ``x`` [..., inputs] times ``weight``^T [inputs, outputs], for inference.

    Float32 on a CPU goes through oneDNN. In our tests it gave equal bits for one and two threads, and with AVX-512 for
    up to eight. (With AVX2 alone, 64 rows differ from three threads on; 1,561 rows do not.) On some processors torch's
    own product differs even between one and two threads, for example for 1,536 inputs on a recent Xeon.
    """
    if not fast(x) or (torch.is_grad_enabled() and (x.requires_grad or weight.requires_grad)):
        return F.linear(x, weight, bias)
    return product(x.reshape(-1, x.shape[-1]), weight, bias).view(*x.shape[:-1], -1)


def linear_gelu(x: Tensor, weight: Tensor, bias: Tensor, approximate: str = "none") -> Tensor:
    """GELU of :func:`linear`, for inference. On a CPU oneDNN applies it to each block that it has just computed.

    ``approximate`` is "none" or "tanh". torch's own GELU by tanh takes longer than the product on a CPU.
    """
    if not fast(x):
        return F.gelu(F.linear(x, weight, bias), approximate=approximate)
    return _PRODUCT(x.reshape(-1, x.shape[-1]), weight, bias, "gelu", [], approximate).view(*x.shape[:-1], -1)


@contextlib.contextmanager
def threads(count: int) -> Iterator[None]:
    """Run the block with ``count`` torch threads."""
    if (before := torch.get_num_threads()) == count:  # setting it would empty oneDNN's cache
        yield
        return
    torch.set_num_threads(count)
    try:
        yield
    finally:
        torch.set_num_threads(before)


@contextlib.contextmanager
def subnormals_flushed() -> Iterator[None]:
    """Treat subnormal floats as zero on this thread within the block.

    Intel's processors compute with them in microcode. Once a field is opaque, the gradients behind its surfaces are
    that small, and a training step takes more than four times as long.
    """
    before = sys.float_info.min / 2 == 0  # torch cannot be asked for the setting
    torch.set_flush_denormal(True)
    try:
        yield
    finally:
        torch.set_flush_denormal(before)


def one_thread(x: Tensor) -> contextlib.AbstractContextManager[None]:
    """Run the block with one thread if ``x`` is on a CPU; otherwise change nothing.

    For maps of a few hundred cells, which more threads do not speed up. On some processors their convolutions split
    sums among the threads, so that the last bit depends on the number of threads.
    """
    return torch_on_one_thread() if x.device.type == "cpu" else contextlib.nullcontext()


def infer_each[Item, Result](
    work: Callable[[Item], Result], items: Iterable[Item], device: torch.device | str
) -> Iterator[Result]:
    """Yield ``work(item)`` for every item in order, without gradients. On a CPU, each gets one thread of the pool."""
    return in_threads(torch.inference_mode()(work), items, None if torch.device(device).type == "cpu" else 1)


def side_by_side[Item, Result](
    work: Callable[[Item], Result], items: Sequence[Item], device: torch.device | str
) -> Iterator[Result]:
    """:func:`infer_each` for items that need much memory, of which at most ``AT_ONCE`` are computed at once.

    On a CPU the threads of torch share out the items instead of working on one after another. For RAFT's networks and
    two threads that takes a quarter less time.
    """
    count = torch.get_num_threads()
    workers = min(count, AT_ONCE, len(items)) if torch.device(device).type == "cpu" else 1
    compute = torch.inference_mode()(work)  # this mode and the number of threads belong to each thread
    if workers <= 1:
        return map(compute, items)
    return in_threads(threads(count // workers)(compute), items, workers)


@contextlib.contextmanager
def products_in(precision: str, device: torch.device | str) -> Iterator[None]:
    """Compute float32 matrix products on CUDA in ``float32`` or ``tf32`` within the block; on a CPU change nothing.

    TF32 rounds both factors to 11 bits and adds up in float32. The setting applies to the whole process, so also to the
    backward pass, compiled code and recorded graphs. We use the old setting (``allow_tf32``) because it also sets the
    new one (``fp32_precision``). If the two differ, torch raises as soon as the old one is read, as torch.compile does.
    """
    if torch.device(device).type != "cuda":
        yield
        return
    products = torch.backends.cuda.matmul
    before, on_cpu = products.fp32_precision, torch.backends.mkldnn.matmul.fp32_precision  # type: ignore[attr-defined]
    products.allow_tf32 = precision == "tf32"
    _OPEN_PRECISIONS.append(precision)
    try:
        yield
    finally:
        _OPEN_PRECISIONS.pop()
        products.allow_tf32 = before == "tf32"
        if (before, on_cpu) == ("tf32", "bf16"):  # allow_tf32 has turned the caller's "medium" into "high"
            torch.set_float32_matmul_precision("medium")
        products.fp32_precision = before  # restores "none" if it was never set


@contextlib.contextmanager
def full_precision() -> Iterator[None]:
    """Use float32 instead of TF32 on CUDA within the block, and the same kernel for a convolution every time.

    Matrix products keep the precision of an enclosing :func:`products_in`, but not the one that a caller has set.
    """
    cudnn = torch.backends.cudnn  # its `flags` reads allow_tf32, which raises once a caller has set fp32_precision
    with contextlib.ExitStack() as restoring:

        def change(settings: Any, name: str, value: object) -> None:
            restoring.callback(setattr, settings, name, getattr(settings, name))
            setattr(settings, name, value)

        change(cudnn, "benchmark", False)
        change(cudnn, "deterministic", True)
        # A setting that is only inherited reads like a chosen one, and stops following once it is written back.
        for settings in (torch.backends, cudnn, cudnn.conv):
            if cudnn.conv.fp32_precision != "ieee":
                change(settings, "fp32_precision", "ieee")
        if torch.backends.cuda.matmul.fp32_precision == "tf32" and not _OPEN_PRECISIONS:
            restoring.enter_context(products_in("float32", "cuda"))
        yield
