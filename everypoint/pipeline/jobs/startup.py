"""Importing this makes a short-lived process start and end sooner.

torch, numba and scipy create a million objects that never become garbage. Python would search them many times while
they are imported, and again at exit.
"""

import atexit
import gc

gc.set_threshold(20_000)
atexit.register(gc.freeze)
