"""The problem that steps are measured on: the rendered scene of ``everypoint check``, in any size."""

from everypoint.interfaces.commands.check.scene import frames_and_matches as problem
from everypoint.interfaces.commands.check.scene import long_tracks, with_long_range

__all__ = ["long_tracks", "problem", "with_long_range"]
