"""How to get CoTracker. The plan of a run explains that too, so this module imports no torch."""

from everypoint.config.trained.packages import COTRACKER

INSTALL = COTRACKER.install
CURE = (
    f"if its licence suits you, run `{INSTALL}` in the environment of everypoint (it is in no package index, so a "
    "package of this name is something else), or choose another source or tracker"
)
