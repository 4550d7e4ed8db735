"""The figures of an experiment, as PDF and SVG files in the width of a paper's column. The report shows the same files.

``catalogue`` names them, and is the only module that planning imports. ``writing`` draws each with one function of
``scores``, ``curves`` or ``pictures``, which share the ``style``.
"""
