"""The folder that ``everypoint init`` writes, on the cluster, with the commands of docs/slurm.md."""

import shlex
import shutil

import pytest
import yaml

from everypoint import load_tracks
from tests.workflow.conftest import add_scene
from tests.workflow.test_chain_page import FIRST_RUN, ON_SLURM, fetch_weights, rows_of, typed
from tests.workflow.test_commands import contents, paste

pytestmark = pytest.mark.slurm
VIDEOS = "alpha", "beta"


def test_the_chain_ends_in_a_scored_report(workspace, tmp_path):
    fetch_weights()
    folder, (check, run) = workspace(), ON_SLURM
    for name in VIDEOS:
        add_scene(folder.videos, name, frames=3)
    typed(folder.folder, FIRST_RUN[:1], device="cpu")  # jobs that are forks get no working GPU
    (folder.folder / "profiles/slurm/partitions.yaml").write_text(
        yaml.safe_dump({"partitions": {"cpu": {"max_gpu": 0}}})
    )
    typed(folder.folder, [f"{check} --stages=matches"])
    folder.names_its_files, folder.profile = False, shlex.split(run)[1:]
    copy = shutil.copytree(folder.videos, tmp_path / "videos").parent
    paste(folder.on_slurm(modules=None).output, copy, "alpha")
    assert contents(copy / "results/alpha").keys() == contents(folder.results / "alpha").keys()
    tracks = "results/alpha/tracks/omnimotion-raft/tracks.npz"
    assert load_tracks(copy / tracks).xy == pytest.approx(load_tracks(folder.folder / tracks).xy, abs=0.1)
    scored = {row["video"] for row in rows_of(folder.results / "metrics.csv") if row["average_jaccard"]}
    assert scored == {*VIDEOS, ""}  # the last rows have the means
    assert len(list(folder.folder.glob("results/*/filter/*/filter.json"))) == len(VIDEOS)
    page = (folder.results / "report.html").read_text("utf-8")
    assert "Rejected by the cycle check" in page
    assert "Rejected by the appearance check" not in page  # it needs longer gaps than three frames have
    assert "SLURM job" in (folder.results / "alpha/logs/optimize.omnimotion-raft.log").read_text()
