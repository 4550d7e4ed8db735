"""A flow method that lives in another package: its option class, its file and an entry point are all that it takes."""

from __future__ import annotations

import os

import numpy as np
import pytest

from everypoint.artifacts.stored_tracks import load_tracks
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

    def describe(self):
        return {"kind": "pan", "speed": self.options.speed, "device": str(self.device)}

    def open(self, frames):
        return Session(frames.shape[1:3], self.options.speed)


BACKEND = Backend
"""


@pytest.mark.slow
def test_a_flow_method_of_another_package_runs_in_the_workflow(workspace, tmp_path):
    package, metadata = tmp_path / "pan_flow", tmp_path / "pan_flow-1.0.dist-info"
    package.mkdir()
    metadata.mkdir()
    (package / "__init__.py").write_text(OPTIONS)
    (package / "code.py").write_text(CODE)
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: pan-flow\nVersion: 1.0\n")
    (metadata / "entry_points.txt").write_text("[everypoint]\npan = pan_flow\n")
    workflow = workspace(overrides={"chain": {"flow": {"kind": "pan", "speed": 1.5}}})
    add_scene(workflow.videos, "scene", frames=4)
    path = os.pathsep.join([str(tmp_path), os.environ.get("PYTHONPATH", "")])

    def distance() -> np.ndarray:
        """Run the workflow; how far each point that is queried in the first frame has moved after 3 frames."""
        workflow.finished(environment={"PYTHONPATH": path})
        tracks = load_tracks(workflow.tracks("scene"))
        start = tracks.queries[:, 0] == 0
        return tracks.xy[3, start] - tracks.queries[start, 1:]

    assert np.abs(distance() - [4.5, 0]).max() < 0.1
    assert list((workflow.results / "scene" / "flow").glob("pan-*/1of1"))

    # The file gets another size: within one second, Python would otherwise reuse its bytecode.
    (package / "__init__.py").write_text(OPTIONS.replace("version: Literal[1] = 1", "version: Literal[10] = 10"))
    (package / "code.py").write_text(CODE.replace("* self.speed", "* self.speed * 2"))
    assert np.abs(distance() - [9, 0]).max() < 0.1
