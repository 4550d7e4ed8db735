"""Compiles the loops of template alignment into their cache; see :mod:`everypoint.base.numerics.first_use`."""

import numpy as np

from everypoint.trackers.alignment import patch_loops, patches


def compile_alignment() -> None:
    """Run the loops on one point."""
    image = np.zeros((16, 16, 3), np.uint8)
    warp = np.eye(2, 3, dtype=np.float32)[None]
    template = patches.cut(image, warp, 2)
    patch_loops.align(template, image, warp)
    patch_loops.search(template, image, warp, 1)


if __name__ == "__main__":
    compile_alignment()
