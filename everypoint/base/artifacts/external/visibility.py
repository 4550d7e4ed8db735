"""Convert a tracker's visibility, given as booleans, probabilities or logits, to the probability of being visible."""

from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.artifacts.external import names
from everypoint.errors import InputError, shown

THRESHOLD = 0.5  # as in TAPIR's postprocess_occlusions
ALLTRACKER_THRESHOLD = 0.6  # of visibility times confidence, as in its test_dense_on_sparse.py
ROUNDING = 1e-3  # by which an interpolated probability may exceed 0..1


class Visibility(NamedTuple):
    """The visibility in a file."""

    probability: np.ndarray  # float32 [A, B], 0..1, with the axes of the tracks
    arrays: tuple[str, ...]  # the names of the arrays that it comes from
    threshold: float | None  # above which its tracker calls a point visible; None for booleans


def read_visibility(source: str, arrays: Mapping[str, np.ndarray], name: str, shape: tuple[int, ...]) -> Visibility:
    """Interpret the array ``name`` for tracks whose first two axes have this ``shape``. NaN counts as occluded.

    Raises :class:`InputError` if it has another shape, or if its values are not clearly of one kind.
    """
    what = f"{source}: {shown(name)}"
    if names.is_one_of(name, names.VISIBLE_AND_CONFIDENT):
        both = _shaped(what, arrays[name], (*shape, 2))
        return Visibility(np.nan_to_num(_probability(what, both).prod(-1)), (name,), ALLTRACKER_THRESHOLD)

    values = _shaped(what, arrays[name], shape)
    occlusion = names.is_one_of(name, (*names.OCCLUDED, *names.OCCLUDED_LOGITS))
    logits = names.is_one_of(name, (*names.VISIBLE_LOGITS, *names.OCCLUDED_LOGITS))
    if not logits and _are_flags(values):
        return Visibility(((values > 0) != occlusion).astype(np.float32), (name,), None)

    uncertainty = names.find(arrays, names.UNCERTAINTY_LOGITS) if occlusion else None
    probability = _sigmoid(values) if logits or uncertainty else _probability(what, values)
    probability = 1 - probability if occlusion else probability
    if uncertainty is None:
        return Visibility(np.nan_to_num(probability), (name,), THRESHOLD)
    certainty = 1 - _sigmoid(_shaped(f"{source}: {shown(uncertainty)}", arrays[uncertainty], shape))
    return Visibility(np.nan_to_num(probability * certainty), (name, uncertainty), THRESHOLD)


def known_labels(source: str, arrays: Mapping[str, Any], occluded: np.ndarray) -> np.ndarray | None:
    """Where a file's labels are valid, in the shape [A, B] of ``occluded``; None if it marks none as invalid.

    Raises :class:`InputError` if such a mask has another shape, or other values than true and false.
    """
    masks = {}
    for name in (name for name in arrays if names.is_one_of(name, (*names.VALID, *names.VALID_VISIBILITY))):
        mask = np.asarray(arrays[name])
        if mask.squeeze().shape != occluded.squeeze().shape or not np.isin(mask, (0, 1)).all():
            why = f"{shown(name)} must be true or false, in the shape {occluded.shape}"
            raise InputError(f"{source} cannot be used", why)
        masks[name] = mask.reshape(occluded.shape) > 0
    if of_visibility := names.find(masks, names.VALID_VISIBILITY, truth=True):  # then an occlusion needs no position
        masks = {name: mask if name == of_visibility else mask | occluded for name, mask in masks.items()}
    return np.logical_and.reduce(list(masks.values())) if masks else None


def _are_flags(values: np.ndarray) -> bool:
    """Whether there are only the values false and true, stored as any type: 0 and 1, or 0 and 255."""
    true_values = (1, 255) if values.dtype.kind == "f" else (values.max(initial=1),)
    return any(np.isin(values, (0, true)).all() for true in true_values)


def _shaped(what: str, values: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """``values`` in this shape. They may have further axes of length 1, or the first two axes in the other order."""
    if values.dtype.kind not in "biuf":
        raise InputError(f"{what} is of type {values.dtype}", cure="save booleans, probabilities or logits")
    sides, transposed = values.squeeze().shape, (shape[1], shape[0], *shape[2:])
    if sides == tuple(side for side in shape if side != 1):
        return values.reshape(shape)
    if sides == tuple(side for side in transposed if side != 1):
        return values.reshape(transposed).swapaxes(0, 1)
    why = f"it has shape {values.shape}, and they need {shape}"
    raise InputError(f"{what} does not match the tracks", why, "save one value per frame and point")


def _probability(what: str, values: np.ndarray) -> np.ndarray:
    """Probabilities as they are, and the sigmoid of logits, which are recognised by a negative value."""
    known = values[~np.isnan(values)]
    lowest, highest = known.min(initial=0), known.max(initial=0)
    if lowest >= -ROUNDING and highest <= 1 + ROUNDING:
        return values.astype(np.float32).clip(0, 1)
    if lowest < 0 and values.dtype.kind == "f":
        return _sigmoid(values)
    raise InputError(
        f"{what} is not a probability",
        f"its values lie in {known.min():.3g}..{highest:.3g}",
        "save booleans or values from 0 to 1, or call logits visibility_logits or occlusion_logits",
    )


def _sigmoid(logits: np.ndarray) -> np.ndarray:
    return 0.5 + 0.5 * np.tanh(logits.astype(np.float32) / 2)  # this form never overflows
