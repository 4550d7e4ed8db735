"""Keys of intermediate results: a name, and a hash of all that they depend on. Presets with equal keys share them."""

from __future__ import annotations

from typing import Any

from everypoint.artifacts.folder import fingerprint_of
from everypoint.config.base import Method
from everypoint.config.trackers import ModelPreset


def key_of(name: str, *values: Any) -> str:
    """``raft-1a2b3c``: a name, and a hash of all that a result depends on. Equal keys share one result."""
    return f"{name}-{fingerprint_of(list(values))[:6]}"


def method_key(method: Method) -> str:
    """The key of what a method computes."""
    return key_of(method.kind, method.depends())


def source_options(preset: ModelPreset, name: str) -> dict[str, Any]:
    """What the matches of one source depend on besides the files that they are made from."""
    return {"source": {name: preset.sparse.sources[name].depends()}, "per_pair": preset.sparse.per_pair}


def source_key(preset: ModelPreset, name: str) -> str:
    """The key of the matches of one source."""
    depth = preset.masking_depth if name == "mutual" else None
    return key_of(name, source_options(preset, name), depth and method_key(depth))


def matches_options(preset: ModelPreset) -> dict[str, Any]:
    """What the table of matches depends on besides the files that it is made from."""
    compared = preset.sparse.sources and preset.feature_maps
    return {
        "matches": preset.matches.depends() if preset.flow else {},
        "appearance_threshold": preset.sparse.appearance_threshold if compared else None,
    }


def matches_key(preset: ModelPreset) -> str:
    """The key of a preset's table of matches."""
    methods = (preset.flow, preset.feature_maps, preset.masking_depth)
    sources = [source_key(preset, name) for name in preset.sparse.sources]
    name = preset.flow.kind if preset.flow else next(iter(preset.sparse.sources))
    return key_of(name, [one and method_key(one) for one in methods], sources, matches_options(preset))


def long_tracks_options(preset: ModelPreset) -> dict[str, Any]:
    """What long tracks depend on besides the files that they are made from."""
    sources = {name: source.depends() for name, source in preset.track_sources.items()}
    return {
        "long_tracks": {name: of for name, of in preset.depends()["long_tracks"].items() if name != "losses"},
        "flow": preset.flow and preset.flow.depends(),
        "sparse": sources and sources | {"appearance_threshold": preset.sparse.appearance_threshold},
    }


def long_tracks_key(preset: ModelPreset) -> str:
    """The key of a preset's long tracks."""
    name = preset.flow.kind if preset.flow else next(iter(preset.track_sources))
    return key_of(name, preset.features and method_key(preset.features), long_tracks_options(preset))


def optimize_options(preset: ModelPreset) -> dict[str, Any]:
    """What a model depends on besides the files that it is made from."""
    options = {"tracker": preset.tracker, "model": preset.model.depends(), "optimize": preset.optimize.depends()}
    return options | ({"long_tracks": {"losses": preset.long_tracks.losses.depends()}} if preset.long_tracks else {})
