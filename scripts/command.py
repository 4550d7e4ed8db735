"""Runs ``everypoint`` in a fork, or in the Python of a conda environment or an image.

The first argument lists the folders of the driver's installation. They come after those of this Python.
"""

import os
import sys

sys.path += filter(None, sys.argv.pop(1).split(os.pathsep))

from everypoint.__main__ import main

if code := main():
    sys.exit(code)
