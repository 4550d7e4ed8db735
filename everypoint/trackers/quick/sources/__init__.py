"""The sources of candidates. None edits the candidates of another.

``flows``, ``at_rest``, ``networks``, ``live`` and ``textureless`` read the key frames, and ``rigid`` and ``moving``
every frame. Each has a function ``open_source``, and is listed in ``step_tracker``. The networks ignore the cues of a
new source until they are trained again.
``semantic`` is expensive, so the selection asks it only for lost points.
"""
