"""Lets a process that tracks many clips load each network once. Elsewhere a network is freed with its user."""

import contextlib
from collections.abc import Callable, Hashable, Iterator
from typing import Any

_caches: list[dict[Hashable, Any]] = []


@contextlib.contextmanager
def keeping_networks() -> Iterator[None]:
    """Within this context, :func:`reused` keeps what it has loaded."""
    _caches.append({})
    try:
        yield
    finally:
        _caches.pop()


def reused[Network](key: Hashable, load: Callable[[], Network]) -> Network:
    """The network that ``load`` returns. ``key`` names all that it depends on, such as its weights and its device."""
    cache = _caches[-1] if _caches else {}
    if key not in cache:
        cache[key] = load()
    return cache[key]
