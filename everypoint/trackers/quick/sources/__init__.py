"""The sources of candidates. Each file has an ``open_source``, and none edits the candidates of another.

On key frames: ``flows``, ``networks`` and ``live_passes``. In every frame: ``rigid`` and ``moving``.
``base`` has what they share. The lists of sources are in ``quick_and_best`` and ``every_frame``.
"""
