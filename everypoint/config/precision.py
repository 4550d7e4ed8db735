"""The options by which networks compute with 16 bits."""

from typing import Literal

Precision = Literal["auto", "float32", "bfloat16"]
PRECISION = "Arithmetic of the network. auto: bfloat16 on a CPU that has it, except on Windows; else float32."

HalfPrecision = Literal["half-on-gpu", "auto", "float32", "float16", "bfloat16"]  # of networks that tolerate float16
HALF_PRECISION = (
    "half-on-gpu: float16 on a GPU with tensor cores, else float32. auto: the same, but bfloat16 on a CPU that has it, "
    "except on Windows."
)
