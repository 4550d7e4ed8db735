"""Numerical helpers: bilinear look-ups, loops compiled by numba, and layers that give the same bits on every run."""
