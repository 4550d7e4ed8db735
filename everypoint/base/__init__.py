"""Foundations that know nothing of any method. They import only ``config``.

host/          what differs between operating systems, and progress
numerics/      compiled loops, interpolation and reproducible arithmetic
artifacts/     the formats of our files, and atomic writing
networks/      layers that several networks share
track_arrays   tracks as all trackers pass them on

Begin with ``track_arrays`` and ``artifacts/atomic``.
"""
