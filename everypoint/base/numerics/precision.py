"""The type in which a pretrained network computes on a device."""

import torch

from everypoint.base.host.system import WINDOWS

TENSOR_CORES = (7, 0)  # the compute capability from which a GPU multiplies float16 faster than float32


def dtype_for(precision: str, device: torch.device | str, *, tolerates_half: bool = False) -> torch.dtype:
    """The data type of a network with the option ``precision``.

    ``auto`` and ``half-on-gpu`` are float16 on a GPU with tensor cores, if the network ``tolerates_half``. ``auto`` is
    also bfloat16 on a CPU that computes in it. Everywhere else both are float32.
    """
    if precision not in ("auto", "half-on-gpu"):
        return getattr(torch, precision)
    if torch.device(device).type == "cuda":
        is_half = tolerates_half and torch.cuda.get_device_capability(device) >= TENSOR_CORES
        return torch.float16 if is_half else torch.float32
    return torch.bfloat16 if precision == "auto" and _cpu_has_bfloat16() else torch.float32


def _cpu_has_bfloat16() -> bool:
    native = torch.backends.mkldnn.enabled and getattr(torch.cpu, "_is_avx512_bf16_supported", bool)()
    return bool(native) and not WINDOWS  # its kernels crash under Wine, where Windows is tested
