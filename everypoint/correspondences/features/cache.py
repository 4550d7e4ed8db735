"""Keeps the features of recent frames, so that overlapping temporal windows compute them once."""

from collections.abc import Callable, Hashable, Sequence

from cachetools import LRUCache


class FeatureCache[Value]:
    """The ``capacity`` values that were used last. Missing ones are computed in one batch."""

    def __init__(self, capacity: int) -> None:
        self._values = LRUCache[Hashable, Value](max(capacity, 1))

    def get(self, keys: Sequence[Hashable], compute: Callable[[list[int]], Sequence[Value]]) -> list[Value]:
        """The values of ``keys``. ``compute`` gets the indices of the missing ones among them."""
        found = {key: self._values[key] for key in keys if key in self._values}
        if missing := [index for index, key in enumerate(keys) if key not in found]:
            found.update(zip((keys[index] for index in missing), compute(missing), strict=True))
        self._values.update((key, found[key]) for key in keys)
        return [found[key] for key in keys]
