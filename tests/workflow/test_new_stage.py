"""A stage that is added with a module, a line of the chain and a rule runs per video, in a shard and from Python."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pyarrow.parquet as pq
import pytest

import everypoint
from everypoint.pipeline.stages import chain
from tests.workflow.conftest import ROOT, add_scene

MODULE = '''"""Stage travel: how far each point travels, in the unit of NAME.scale beside the video."""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.pipeline.stages.framework.declaration import Stage, UserFile

VERSION = 1


def run(*, tracks: Path, scale: UserFile, output: Path) -> None:
    pixels = np.linalg.norm(np.diff(load_tracks(tracks).xy, axis=0), axis=-1).sum(axis=0)
    atomic.save_npz(output, distance=float(scale.read_text()) * pixels)


STAGE = Stage(__name__, per="preset", outputs=("travel.npz",), table=atomic.load_npz)
'''
LAST_STEP = "        yield tracks\n"
STEP = """        yield self._step("travel", name, tracks=tracks, scale=entry.path.with_suffix(".scale"))\n"""
RULE = """
rule travel:
    input:
        tracks=result("tracks"),
        own=own_files,
    output:
        "<results>/{video}/travel/{preset}/.{key}/travel.npz",
    params:
        **parameters,
    shell:
        "{params.everypoint:q} stage travel --tracks {input.tracks:q} --output {output:q} --log {log:q} "
        "{params.arguments:q}"
"""
PYTHON = """
from everypoint.pipeline.plan.in_process import run_stage
print(run_stage("travel", "videos/clip", "own", methods=["draft"], queries={"grid": 6}))
"""


@pytest.mark.slow
def test_a_module_a_step_and_a_rule(workspace):
    work = workspace(methods=["draft"], overrides={})
    add_scene(work.videos, "clip", frames=3, truth=False)
    added = work.folder / "added"
    (stages := added / "stages").mkdir(parents=True)  # whose modules count as those of everypoint/pipeline/stages
    (stages / "travel.py").write_text(MODULE)
    (stages / "chain.py").write_text(Path(chain.__file__).read_text().replace(LAST_STEP, LAST_STEP + STEP))
    (added / "sitecustomize.py").write_text(
        f"import everypoint.pipeline.stages as s\ns.__path__.insert(0, {str(stages)!r})"
    )
    for name in ("rules", "scripts", "envs", "report", "profiles"):
        shutil.copytree(ROOT / name, added / name)
    work.snakefile = shutil.copy(ROOT / "Snakefile", added)
    with open(added / "rules" / "track.smk", "a") as rules:
        rules.write(RULE)

    def python(*arguments):
        environment = os.environ | {"PYTHONPATH": f"{added}{os.pathsep}{ROOT}"}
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
