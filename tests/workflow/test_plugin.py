"""Methods that live in another package: an option class, the code and an entry point are all that it takes."""

import json
import os
import subprocess
import sys

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.plugins import install
from tests.workflow.conftest import add_scene

OPTIONS = '''
"""Optical flow of a camera that pans evenly."""

from typing import ClassVar, Literal

from pydantic import Field

from everypoint.config.cost import Cost
from everypoint.config.flow import FlowMethod


class Pan(FlowMethod):
    """The same motion everywhere."""

    kind: Literal["pan"] = "pan"
    version: Literal[1] = 1
    implementation: ClassVar[str] = "pan_flow.code"
    speed: float = Field(1.0, description="Pixels per frame to the right.")

    def cost(self, size):
        return Cost(0.01 * size.frames, 200, disk=self.disk(size))
'''
CODE = """
import numpy as np


class Session:
    def __init__(self, size, speed):
        self.size, self.speed = size, speed

    def flows(self, source, targets):
        steps = np.subtract(targets, source) * self.speed
        return np.stack([np.broadcast_to(np.float32([step, 0]), (*self.size, 2)) for step in steps])


class Backend:
    def __init__(self, options, device):
        self.options, self.device = options, device

    def open(self, frames):
        return Session(frames.shape[1:3], self.options.speed)


BACKEND = Backend
"""
MODEL = """
from typing import ClassVar, Literal

import torch

from everypoint.config.models import ModelMethod, PlanesDraws, StepCost


class Shift(ModelMethod):
    kind: Literal["shift"] = "shift"
    implementation: ClassVar[str] = "shift_model"
    sampler: PlanesDraws = PlanesDraws(batch=256)

    def step_cost(self, size):
        return StepCost(0.001, 10)

    def disk(self, size):
        return 1e4


from everypoint.motion.layers.grids import DepthGrid
from everypoint.motion.model import Anchor, Transported, VideoModel


class ShiftModel(VideoModel):
    "One shift per frame."

    point_bytes = 64

    def __init__(self, frames, frame_size, options, seed):
        super().__init__(frames, frame_size, options)
        self.bijection = torch.nn.Embedding.from_pretrained(torch.zeros(frames, 2), freeze=False)
        self.depth = DepthGrid(frames, (2, 2), frame_size)

    def frame_parameters(self):
        return self.bijection.weight

    def carry(self, xy, depth, i, j, shifts):
        return Transported(xy - shifts[i] + shifts[j], depth)

    def anchor(self, xy, frame, shifts):
        return Anchor(xy - shifts[frame], xy)

    def place(self, anchor, frame, shifts):
        return Transported(anchor.points + shifts[frame], torch.zeros_like(anchor.points[:, 0]))

    def visibility(self, xy, z, frame, shifts):
        return torch.ones_like(z)


MODEL = ShiftModel
"""
FIT = """
import json, sys, everypoint
everypoint.fit(sys.argv[1], "cadex-fast", options=json.loads(sys.argv[2])).track(grid=4).save(sys.argv[3])
"""


@pytest.mark.slow
def test_a_model_of_another_package_is_fitted_by_the_workflow_and_by_fit(workspace, tmp_path):
    (tmp_path / "shift_model.py").write_text(MODEL)
    environment = install(tmp_path, "shift_model")
    options = {"model": {"kind": "shift"}, "features": None, "optimize": {"steps": 200, "learning_rate": 0.2}}
    workflow = workspace(methods=["cadex-fast"], overrides={"cadex-fast": options}, queries={"grid": 4})
    wall = cv2.resize(np.random.default_rng(0).integers(0, 256, (16, 30, 3), np.uint8), (120, 64))
    (video := workflow.videos / "pan").mkdir(parents=True)
    for t in range(4):
        cv2.imwrite(str(video / f"{t}.png"), wall[:, 2 * t : 2 * t + 96])
    workflow.finished(environment=environment)
    tracks = load_tracks(workflow.tracks("pan", "cadex-fast"))
    assert np.abs(tracks.xy[3] - tracks.xy[0] - [-6, 0]).max() < 0.2
    command = [sys.executable, "-c", FIT, video, json.dumps(options), tmp_path / "fitted.npz"]
    subprocess.run(command, env=os.environ | environment, check=True)
    assert np.array_equal(load_tracks(tmp_path / "fitted.npz").xy, tracks.xy)


@pytest.mark.slow
def test_a_flow_method_of_another_package_runs_in_the_workflow(workspace, tmp_path):
    package, environment = tmp_path / "pan_flow", install(tmp_path, "pan_flow")
    package.mkdir()
    (package / "__init__.py").write_text(OPTIONS)
    (package / "code.py").write_text(CODE)
    workflow = workspace(overrides={"chain": {"flow": {"kind": "pan", "speed": 1.5}}})
    add_scene(workflow.videos, "scene", frames=4)

    def distance() -> np.ndarray:
        """Run the workflow; how far each point that is queried in the first frame has moved after 3 frames."""
        workflow.finished(environment=environment)
        tracks = load_tracks(workflow.tracks("scene"))
        start = tracks.queries[:, 0] == 0
        return tracks.xy[3, start] - tracks.queries[start, 1:]

    assert np.abs(distance() - [4.5, 0]).max() < 0.1
    assert list((workflow.results / "scene" / "flow").glob("pan-*/1of1"))

    # The file gets another size: within one second, Python would otherwise reuse its bytecode.
    (package / "__init__.py").write_text(OPTIONS.replace("version: Literal[1] = 1", "version: Literal[10] = 10"))
    (package / "code.py").write_text(CODE.replace("* self.speed", "* self.speed * 2"))
    assert np.abs(distance() - [9, 0]).max() < 0.1
