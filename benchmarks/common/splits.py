"""Which real clips train the bundled weights, and which score them. All trainings take their clips from here.

docs/model-cards.md tells what the present files have learned from. Options were chosen with all clips in view.
"""

TUNING = ("bmx-trees", "camel", "car-roundabout", "dog", "goat", "horsejump-high", "libby", "soapbox")
HELD_OUT = ("motocross-jump", "judo", "bike-packing", "gold-fish", "drift-chicane", "dance-twirl", "india", "kite-surf")
PROTOCOL = ("bmx-trees", "camel", "india", "judo")  # whole clips, which give the headline scores
NEVER_TRAINED = ("india", "judo")  # those of them that also score the motion models
BADJA_TUNING = ("camel", "dog", "horsejump-high")
BADJA_HELD_OUT = ("bear", "cows", "dog-agility", "horsejump-low")

_COMMON = ("goat", "car-roundabout", "soapbox", "dog", "libby", "horsejump-high")
_LIVE = (*_COMMON, "motocross-jump", "bike-packing", "gold-fish", "drift-chicane", "dance-twirl", "kite-surf")

_OF_QUICK = {
    "selection": _COMMON,  # which also give simulated things their textures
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
# The clips on which each is reported as not trained. The live tracker has learned from most of the held-out ones.
# `quick` runs it as a source, so its scores on those are optimistic, although its selection has not seen them.
SCORES = {
    **dict.fromkeys(_OF_QUICK, PROTOCOL + HELD_OUT + BADJA_HELD_OUT),
    **dict.fromkeys(_OF_LIVE, PROTOCOL),
    **dict.fromkeys(_OF_MODELS, NEVER_TRAINED + HELD_OUT + BADJA_HELD_OUT),
}
