"""What tells whether two places show the same surface, for trackers and models alike.

``appearance`` compares features. ``patches`` aligns colours, and ``patch_loops`` is its compiled form. ``templates``
follows the queries' patches beside their tracks, and ``full_resolution`` does so in the original frames.
"""
