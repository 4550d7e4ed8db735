"""Triton kernels for the three operations whose time is that of their memory traffic. Each has a plain form in
:mod:`everypoint.motion.layers`, against which ``tests/gpu/test_kernels.py`` holds its values and gradients.
"""
