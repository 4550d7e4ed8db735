"""The option by which networks use a processor's bfloat16."""

from typing import Literal

Precision = Literal["auto", "float32", "bfloat16"]
PRECISION = "Arithmetic of the network. auto: bfloat16 on a CPU that has it, except on Windows; else float32."
