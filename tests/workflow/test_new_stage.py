"""A stage that is added with one module and one rule runs per video, in a shard and from Python."""

import os
import shutil
import subprocess
import sys

import numpy as np
import pyarrow.parquet as pq
import pytest

import everypoint
from tests.workflow.conftest import ROOT, add_scene

MODULE = '''"""Stage travel: how far each point travels, in the unit of NAME.scale beside the video."""

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.pipeline.stages.framework.declaration import Frames, Stage

VERSION = 1


def run(*, tracks, scale, output):
    pixels = np.linalg.norm(np.diff(load_tracks(tracks).xy, axis=0), axis=-1).sum(axis=0)
    atomic.save_npz(output, distance=float(scale.read_text()) * pixels)


def _scale(step):
    return step.entry.path.with_suffix(".scale")


STAGE = Stage(
    __name__,
    per="preset",
    frames=Frames.NONE,
    inputs={"tracks": "tracks"},
    outputs={"travel": "travel.npz"},
    files=lambda step: [_scale(step)],
    arguments={"scale": _scale},
    table=atomic.load_npz,
)
'''
RULE = """
use rule stage as travel with:
    input:
        unpack(inputs_of("travel")),
    output:
        "<results>/{video}/travel/{preset}/travel.npz",
    pathvars:
        job="travel.{preset}",
    resources:
        **needs.of("travel"),
    params:
        **params_of("travel"),
"""
PYTHON = """
from everypoint.pipeline.plan.in_process import run_stage
print(run_stage("travel", "videos/clip", "own", methods=["draft"], queries={"grid": 6}))
"""


@pytest.mark.slow
def test_one_module_and_one_rule(workspace):
    work = workspace(methods=["draft"], overrides={})
    add_scene(work.videos, "clip", frames=3, truth=False)
    (added := work.folder / "added").mkdir()  # whose modules count as those of everypoint/pipeline/stages
    (added / "travel.py").write_text(MODULE)
    (added / "sitecustomize.py").write_text(
        f"import everypoint.pipeline.stages as s\ns.__path__.append({str(added)!r})"
    )
    for name in ("rules", "scripts", "envs", "report", "profiles"):
        shutil.copytree(ROOT / name, added / name)
    work.snakefile = shutil.copy(ROOT / "Snakefile", added)
    with open(added / "rules" / "track.smk", "a") as rules:
        rules.write(RULE)

    def python(*arguments):
        environment = os.environ | {"PYTHONPATH": str(added)}
        done = subprocess.run(
            [sys.executable, *arguments], cwd=work.folder, env=environment, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stderr + work.logs()
        return done.stdout

    (work.videos / "clip.scale").write_text("2")
    snakemake, shards = ["-m", "snakemake", *work.arguments()], ["--config", "results=set", "shards={size: 2}"]
    python(*snakemake)
    python(*snakemake, *shards)
    xy = everypoint.load_tracks(work.tracks("clip", "draft")).xy
    expected = (2 * np.linalg.norm(np.diff(xy, axis=0), axis=-1).sum(axis=0)).tolist()
    assert max(expected) > 1
    assert np.load(work.results / "clip/travel/draft/travel.npz")["distance"].tolist() == expected
    assert pq.read_table(work.folder / "set/travel/draft")["distance"].to_pylist() == expected
    assert np.load(work.folder / python("-c", PYTHON).strip())["distance"].tolist() == expected

    (work.videos / "clip.scale").write_text("3")
    assert "1 new or changed" in python(*snakemake, "-n", *shards)
