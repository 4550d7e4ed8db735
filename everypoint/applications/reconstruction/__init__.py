"""Cameras, depth and points at rest. ``reconstruct`` lists the steps, and ``result`` holds and stores what they find.

* ``corner_tracking`` makes the tracks of ``corners``, and ``cameras`` splits them into shots. ``key_frames`` solves
  each shot where its picture moves, without the ``overlays``.
* ``verdict`` compares a still, a turning, a zooming and a moving camera. ``starts`` tries several beginnings for the
  last, and ``incremental`` grows a solution frame by frame with the adjustment in ``bundle`` and ``bundle_loops``.
* ``calibration`` fits the lens, and tests it on parts of the tracks.
* ``parallax`` makes depth maps and masks of what moves. ``prior`` aligns a network's or the user's depth with them.
* ``at_rest`` improves any tracker's tracks, and gives them 3-D positions.
"""
