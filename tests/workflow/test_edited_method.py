"""A researcher edits OmniMotion in a copy of the checkout."""

import os
import shutil
import subprocess
import sys

import pytest

from benchmarks.workflow.tracking import copy_compiled_loops
from tests.workflow.conftest import ROOT, Run, add_scene, sha256

SMALL = {
    "flow": {"kind": "dis", "quality": "ultrafast", "gaps": [1]},
    "features": None,
    "matches": {"per_pair": 32},
    "model": {"nvp": {"blocks": 2, "hidden": 16}, "field": {"hidden": 16, "samples": 4}, "sampler": {"points": 16}},
    "optimize": {"steps": 3, "tensorboard": False},
}
LOSS = "omnimotion/method.py", '{"flow": losses.flow(', '{"flow": 9 * losses.flow('
HARMLESS = [
    ("omnimotion/method.py", "# L_flo", "# the flow"),
    ("backends/cpu/backend.py", "POINTS_AT_ONCE = 16384", "POINTS_AT_ONCE = 8192"),
    ("cadex/losses.py", "OUTSIDE = 0.1", "OUTSIDE = 0.2"),
]


@pytest.mark.slow
def test_only_an_edited_loss_fits_the_model_again_and_undoing_it_restores_the_former(workspace, tmp_path):
    copy = tmp_path / "copy"
    for folder in ("everypoint", "rules", "scripts", "profiles", "report", "envs"):
        shutil.copytree(ROOT / folder, copy / folder, ignore=shutil.ignore_patterns("*.nb[ic]"))
    copy_compiled_loops(copy)
    work = workspace(methods=["omnimotion"], overrides={"omnimotion": SMALL})
    work.snakefile = shutil.copy(ROOT / "Snakefile", copy)
    add_scene(work.videos, "clip", frames=3, truth=False)
    model = work.results / "clip/optimize/omnimotion/model.pt"

    def edit(name, old, new):
        file = copy / "everypoint/motion" / name
        text = file.read_text("utf-8")
        assert old in text
        file.write_text(text.replace(old, new), "utf-8")

    def run(*flags):
        """In a new interpreter, since a fork would have imported the original."""
        command = [sys.executable, "-m", "snakemake", *work.arguments(*flags, "--until", "optimize")]
        environment = os.environ | {"PYTHONPATH": str(copy)}
        done = subprocess.run(command, cwd=work.folder, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr + work.logs()
        return Run(0, done.stdout + done.stderr)

    run()
    published = sha256(model)
    for harmless in HARMLESS:
        edit(*harmless)
    assert run("-n").jobs == []

    edit(*LOSS)
    edited = run()
    assert edited.jobs == ["optimize clip omnimotion"]
    assert "because the code in everypoint/motion/omnimotion/method.py has changed" in edited.output
    assert sha256(model) != published

    edit(LOSS[0], LOSS[2], LOSS[1])
    assert run().jobs == ["restore_optimize clip omnimotion"]
    assert sha256(model) == published
