"""One video behind the workflow, Python, the commands and the viewer. These only translate, so their results agree.

* ``opening`` opens a source or a video's results as ``footage.Footage``: frames, description and options in force.
* ``models`` tells which frames a model's file belongs to, and by which options it tracks.
* ``queries`` places grids, ``objects`` reads marks and segments them, and ``arguments`` checks what users pass.
* ``geometry`` solves its cameras, and lets points at rest follow them.
* ``clip.Clip`` adds a preset, and tracks, segments and propagates; ``dense`` asks a model for all pixels.

Fitting runs stages, so it lies above them, in ``pipeline/plan/in_process.py``.
"""
