"""Converts what users pass to numpy, without importing torch."""

from typing import Any

import numpy as np


def to_numpy(values: Any) -> np.ndarray:
    """Like ``np.asarray``, but also for tensors with gradients or on a GPU, alone or in nested lists."""
    return np.asarray(_without_tensors(values))


def _without_tensors(values: Any) -> Any:
    if hasattr(values, "detach"):
        is_narrow = values.is_floating_point() and values.element_size() < 4  # numpy has no bfloat16
        return (values.float() if is_narrow else values).detach().cpu().to_dense().numpy()
    return list(map(_without_tensors, values)) if isinstance(values, (list, tuple)) else values
