"""Tracks of one rendered scene: ``python -m tests.versions.tracks FILE`` stores them with its frames and truth."""

import sys

import numpy as np

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import ground_truth

METHODS = ("draft", "chain", "quick", "fit")
QUERIES = np.array([(0, x, y) for x in range(10, 256, 18) for y in range(10, 192, 18)], float)


def follow(frames, method):
    if method == "fit":
        return everypoint.fit(frames).track(QUERIES).xy
    return everypoint.track(frames, QUERIES, preset=method).xy


if __name__ == "__main__":
    scene = preset("occluder", (192, 256), 10)
    frames, (truth, visible) = render(scene, samples=2), ground_truth(scene, QUERIES)
    found = {method: follow(frames, method) for method in METHODS}
    atomic.save_npz(sys.argv[1], frames=frames, truth=truth, visible=visible, **found)
