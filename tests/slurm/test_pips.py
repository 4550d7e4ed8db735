"""A training of PIPs++ on both nodes of a real cluster."""

import pytest

from tests.slurm.cluster import GPUS, NODES
from tests.workflow.conftest import ROOT

pytestmark = pytest.mark.slurm
# Replaces torchrun, which would listen on all addresses, and whose processes need real GPUs.
TORCHRUN = """
import os, pathlib
pathlib.Path("started." + os.environ["SLURMD_NODENAME"]).write_text(os.environ["CUDA_VISIBLE_DEVICES"])
pathlib.Path("pips/train/model-000000001.pth").touch()
"""


def test_torchrun_starts_once_per_node_with_all_its_gpus(workspace):
    folder = workspace()
    folder.snakefile, folder.defaults = ROOT / "pips_training" / "Snakefile", {}
    folder.configure(train={"source": "videos", "steps": 1, "batch": 4, "workers": 0, "processes": GPUS, "nodes": 2})
    launcher = folder.folder / "modules" / "torch" / "distributed" / "run.py"
    launcher.parent.mkdir(parents=True)
    launcher.write_text(TORCHRUN)
    (launcher.parents[1] / "__init__.py").touch()
    folder.submit("--set-resources", "train:mem_mb=2000", "--retries", "0", "train", modules=folder.folder / "modules")
    folder.succeeded()
    started = {path.suffix[1:]: path.read_text() for path in folder.folder.glob("started.*")}
    assert started == dict.fromkeys(NODES, "0,1")
