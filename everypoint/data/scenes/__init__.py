"""Render videos with exact ground truth: textured layers in space, seen by a moving camera.

Start with ``everypoint.data.scenes.presets.preset`` (named scenes), ``everypoint.data.scenes.render.render`` (frames)
and ``everypoint.data.scenes.truth`` (``ground_truth``, ``flow``, ``annotations``).
"""
