"""Gives Triton's interpreter the bfloat16 of a GPU. Without this, it truncates, and multiplies the raw bits."""

import numpy as np
import torch


def mend_bfloat16(monkeypatch):
    import triton.language as tl
    from triton.runtime.interpreter import InterpreterBuilder, TensorHandle

    cast, dot = InterpreterBuilder.cast_impl, InterpreterBuilder.create_dot

    def widened(values):
        if values.dtype.scalar != tl.bfloat16:
            return values
        return TensorHandle((values.data.astype(np.uint32) << 16).view(np.float32), tl.float32)

    def converted(self, values, to, rounding=None):
        if to.scalar != tl.bfloat16:
            return cast(self, widened(values), to)
        rounded = torch.from_numpy(widened(values).data.astype(np.float32)).bfloat16()
        return TensorHandle(rounded.view(torch.uint16).numpy(), tl.bfloat16)

    def product(self, left, right, *others):
        return dot(self, *(cast(self, widened(of), tl.float32) for of in (left, right)), *others)

    monkeypatch.setattr(InterpreterBuilder, "cast_impl", converted)
    monkeypatch.setattr(InterpreterBuilder, "create_fp_to_fp", converted)
    monkeypatch.setattr(InterpreterBuilder, "create_dot", product)
