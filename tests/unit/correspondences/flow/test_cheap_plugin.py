"""A flow method of another package that declares itself cheap gets all that DIS gets."""

import subprocess
import sys

import pytest

# A subclass of FlowMethod stays registered, so it is defined in a process of its own.
SCRIPT = """
from typing import Literal
import numpy as np
import everypoint
from everypoint.config.cost import Cost, Size
from everypoint.config.flow import FlowMethod
from everypoint.config.presets import load_preset
from everypoint.pipeline.jobs import costs

class Pan(FlowMethod):
    kind: Literal["pan"] = "pan"
    implementation = "__main__"
    is_cheap = True
    def cost(self, size):
        return Cost(1e6, 200)

class BACKEND:
    def __init__(self, options, device): ...
    def open(self, frames):
        self.size = frames.shape[1:3]
        return self
    def flows(self, source, targets):
        asked.append(self.size)
        return np.float32([np.full((*self.size, 2), ((t - source) * self.size[1] / 32, 0)) for t in targets])

pan, asked = {"flow": {"kind": "pan"}}, []
quick, model = (load_preset(name, {name: pan}) for name in ("quick", "motion-model"))
assert quick.focuses and quick.grows and quick.uses_key_frames and model.uses_key_frames
assert not quick.stored_flows and not model.stored_flows
assert model.fitted_size((256, 256)) == (512, 512)
assert costs.tracks(Size(8, 64, 64), quick, 1).seconds >= 1e6
wall = np.random.default_rng(0).integers(0, 256, (32, 32, 3), np.uint8)
video = np.array([np.roll(wall, t, 1) for t in range(4)])
found = everypoint.track(video, [(0, 15, 15)], options=pan | {"features": None})
np.testing.assert_allclose(found.xy[:, 0, 0], 15 + np.arange(4), atol=0.01)
assert set(asked) == {(96, 96)}  # the frames were enlarged threefold

black = np.zeros_like(video)  # so only the flow can move a point
found = everypoint.track(black, [(0, 10, 10)], preset="chain", options=pan)
np.testing.assert_allclose(found.xy[:, 0, 0], 10 + np.arange(4))

BACKEND.flows = lambda self, _, targets: np.full((len(targets), *self.size, 2), np.nan)
found = everypoint.track(black, [(0, 10, 10)], options=pan | {"features": None})
assert not found.visible[1:].any(), "an unknown flow was taken for rest"
"""


@pytest.mark.slow
def test_a_cheap_flow_is_computed_while_tracking():
    subprocess.run([sys.executable, "-c", SCRIPT], check=True)
