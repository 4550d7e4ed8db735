"""The tracker ``draft``: points followed as fast as the video plays, by the patches around them.

It loads quickly, since a page waits for it: no torch, no scipy, no option classes.
"""

from everypoint.trackers.draft.tracker import Arrived, Draft, open_tracker

__all__ = ["Arrived", "Draft", "open_tracker"]
