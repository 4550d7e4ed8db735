"""Which real clips train the bundled weights, and which score them. All trainings take their clips from here.

docs/model-cards.md tells what the present files have learned from. Options were chosen with all clips in view.
"""

TUNING = ("bmx-trees", "camel", "car-roundabout", "dog", "goat", "horsejump-high", "libby", "soapbox")
HELD_OUT = ("motocross-jump", "judo", "bike-packing", "gold-fish", "drift-chicane", "dance-twirl", "india", "kite-surf")
PROTOCOL = ("bmx-trees", "camel", "india", "judo")  # whole clips, which give the headline scores
NEVER_TRAINED = ("india", "judo")  # those of them that no weights have learned from, which score every preset
BADJA_TUNING = ("camel", "dog", "horsejump-high")
BADJA_HELD_OUT = ("bear", "cows", "dog-agility", "horsejump-low")

_COMMON = ("goat", "car-roundabout", "soapbox", "dog", "libby", "horsejump-high")
_LIVE = (*_COMMON, "motocross-jump", "bike-packing", "gold-fish", "drift-chicane", "dance-twirl", "kite-surf")

_OF_QUICK = {
    "selection": _COMMON,  # which also give simulated things their textures
    "selection of quick": _LIVE,
    "draft": _COMMON,
    "semantic of quick": _COMMON,
    "joints for semantic of quick": ("dog", "horsejump-high"),
}
_OF_LIVE = {"live choice": _LIVE, "live descriptors": (*_LIVE, "bear", "cows", "horsejump-low")}
_OF_MODELS = {  # a new fit of their regressions without bmx-trees and camel was worse
    "semantic": TUNING,
    "joints for semantic": BADJA_TUNING,
    "models": ("bmx-trees", "car-roundabout", "dog", "horsejump-high", "libby"),
    "visibility": ("bmx-trees", "camel", "car-roundabout", "dog", "horsejump-high", "libby", "soapbox"),
    "visibility of cadex-fast": ("bmx-trees", "horsejump-high", "libby", "soapbox"),
}
TRAINS = _OF_QUICK | _OF_LIVE | _OF_MODELS
_OF_ALL_QUICK = (*_OF_QUICK, *_OF_LIVE)  # quick runs the live tracker as a source
# The weights that each preset reads. Any other model of long tracks reads those of motion-model.
USES = {
    "draft": ("draft",),
    "live": tuple(_OF_LIVE),
    "quick": _OF_ALL_QUICK,
    "best": _OF_ALL_QUICK,
    "motion-model": ("selection", *_OF_MODELS),
    "best-model": tuple(TRAINS),
}
# The real clips whose scores RESULTS.md reports as those of each preset. It marks all others as training clips.
SCORES = {
    "draft": (*PROTOCOL, *HELD_OUT, *BADJA_HELD_OUT),
    "live": PROTOCOL,
    "quick": (*PROTOCOL, "dog-agility"),
    "best": (*PROTOCOL, "dog-agility"),
    "motion-model": (*HELD_OUT, *BADJA_HELD_OUT),
    "best-model": NEVER_TRAINED,
}


def learned_from(preset: str) -> set[str]:
    """The clips that have trained any of the bundled weights of a preset in ``USES``."""
    return {clip for weights in USES[preset] for clip in TRAINS[weights]}
