"""The commands of docs/chain.md, in their order and in one folder, but with tiny videos and short schedules."""

import csv
import html
import pickle
import re
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml

import everypoint
from docs.images import rules
from everypoint.base.artifacts import atomic
from everypoint.config.reading.checking import deep_merge
from everypoint.data.assets.fetch import fetch
from everypoint.errors import AssetError
from tests.fakes import cotracker_weights
from tests.plugins import page_blocks
from tests.unit.supervision.long_tracks.made import KINDS
from tests.workflow.conftest import NO_PICTURES, ROOT, Run, add_scene, frames_of, truth_of
from tests.workflow.zygote import RENDERS, forking_python

pytestmark = pytest.mark.slow
PAGE = "chain.md"
FIRST_RUN, AFTER_A_CHANGE, TABLE, ON_TAPVID, RENDER, FIGURE = map(str.splitlines, page_blocks("sh", PAGE))
OWN_RULE = page_blocks("sh", "snakemake.md")[0].splitlines()
ON_SLURM = page_blocks("sh", "slurm.md")[0].splitlines()
CHANGE, VARIANTS, ABLATION = map(yaml.safe_load, page_blocks("yaml", PAGE))
SHORT = KINDS["omnimotion-fast"] | {
    "flow": {"iterations": 2},
    "features": {"short_side": 56},
    "long_tracks": {"per_frame": 50},
    "semantic": None,
    "optimize": {"steps": 10},
}
WITHOUT_NETWORKS = SHORT | {"flow": {"kind": "dis", "quality": "ultrafast"}, "features": None}


def fetch_weights() -> None:
    """Fetch the real weights of the chain, or skip."""
    try:
        for name in ("raft-things", "dinov2-vits14", "resnet18"):
            fetch(name)
    except AssetError as error:
        pytest.skip(f"the weights are not available here: {error}")


def configure(folder: Path, keys: dict) -> None:
    """Add keys to the configuration that init has written."""
    file = folder / "workflow_config.yaml"
    file.write_text(yaml.safe_dump(deep_merge(yaml.safe_load(file.read_text("utf-8")), keys)), "utf-8")


def typed(folder: Path, lines: list[str], short: dict = SHORT, **more_keys) -> Run:
    """Run lines of the page, and return the last run. After init, all presets get the options ``short``."""
    for line in lines:
        command = [forking_python(), "-m", *shlex.split(line)]
        done = subprocess.run(
            command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
        )
        assert done.returncode == 0, done.stdout
        if line.startswith("everypoint init"):
            configure(folder, deep_merge({"overrides": {"all": short}, "overlay": {"enabled": False}}, more_keys))
    return Run(0, done.stdout)


def rows_of(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text("utf-8").splitlines()))


def rejected(folder: Path) -> list[float]:
    """The shares that the appearance check has rejected in each filter of a project, sorted."""
    files = folder.glob("results/*/filter/*/filter.json")
    return sorted(atomic.read_json(path)["all"]["appearance_vetoed"] for path in files)


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    fetch_weights()
    folder = tmp_path_factory.mktemp("project")
    add_scene(folder / "videos", "clip", frames=5)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(RENDERS, "1")
        typed(folder, FIRST_RUN)
    return folder


def test_the_first_run_writes_a_scored_report_with_both_checks(project):
    assert all(float(row["average_pts_within_thresh"]) > 0.5 for row in rows_of(project / "results/metrics.csv"))
    page = (project / "results/report.html").read_text("utf-8")
    assert "Rejected by the cycle check" in page
    assert "Rejected by the appearance check" in page
    assert "the filter on its flow" in page
    for name in re.findall(r"(?m)^\| `(.*?)`", (ROOT / "docs" / PAGE).read_text("utf-8")):
        assert list(project.glob("results/" + name.replace("VIDEO", "clip").replace("METHOD", "*"))), name


def test_the_picture_shows_these_rules(project):
    picture = html.unescape((ROOT / "docs/images/rules.svg").read_text("utf-8"))
    drawn, edges = set(re.findall(r"<title>(\w+)->(\w+)</title>", picture)), rules.edges_in(project)
    assert drawn <= edges
    assert set().union(*drawn) == set().union(*edges)


def test_your_own_rule_reads_the_tracks_and_runs_again_after_an_edit(project):
    snakefile, rule = project / "Snakefile", page_blocks("python", "snakemake.md")[0]
    assert "".join(f"# {line}\n" for line in rule.splitlines()) in snakefile.read_text("utf-8")
    snakefile.write_text(f"{snakefile.read_text('utf-8')}\n{rule}", "utf-8")
    assert typed(project, OWN_RULE).rules == ["visibility"]
    snakefile.write_text(snakefile.read_text("utf-8").replace(":.2f", ":.0%"), "utf-8")
    assert typed(project, OWN_RULE).rules == ["visibility"]
    assert re.fullmatch(r"results/clip/\S+ \d+%\n", (project / "visibility.txt").read_text("utf-8"))
    assert typed(project, ["snakemake"]).jobs == []


def test_another_threshold_repeats_no_flow(project):
    (before,) = rejected(project)
    configure(project, CHANGE)
    again = set(typed(project, AFTER_A_CHANGE).rules)
    assert {"filter", "long_tracks", "optimize", "evaluate"} <= again
    assert not {"flow", "features", "frames"} & again
    configure(project, {"overrides": {"omnimotion-raft": {"matches": {"appearance_threshold": 0.97}}}})
    assert "flow" not in typed(project, AFTER_A_CHANGE).rules
    assert rejected(project)[-1] > before
    assert typed(project, OWN_RULE).rules == ["visibility"]


def test_a_current_result_that_is_named_as_a_target_stays(project):
    configure(project, CHANGE)
    assert "restore_tracks" in typed(project, ["snakemake -p"]).rules
    assert typed(project, ["snakemake results/clip/tracks/omnimotion-raft/tracks.npz"]).jobs == []


def test_variants_share_their_flows_and_end_in_a_table(project):
    configure(project, VARIANTS | NO_PICTURES)
    assert "flow" not in typed(project, TABLE).rules
    folder = project / "results/report/experiments/filter"
    rows = rows_of(folder / "table.csv")
    assert {(row["method"], row["seeds"]) for row in rows} == {("omnimotion-raft", "2"), ("cycle-only", "2")}
    assert (folder / "filter.pdf").is_file()


def test_tapvid_is_scored_by_the_papers_protocol(tmp_path):
    points, occluded = truth_of("two_planes", 3)
    scene = {"video": frames_of("two_planes", 3), "points": points, "occluded": occluded}
    (tmp_path / "tapvid_davis.pkl").write_bytes(pickle.dumps({"scene": scene}))
    typed(tmp_path, ON_TAPVID, WITHOUT_NETWORKS, dataset="tapvid_davis.pkl", **NO_PICTURES)
    protocol = atomic.read_json(tmp_path / "results/scene/frames/video.json")
    assert (protocol["height"], protocol["width"]) == (256, 256)
    rows = rows_of(tmp_path / "results/report/experiments/tapvid/table.csv")
    assert {row["mode"] for row in rows} == {"first", "strided"}
    assert "Wang et al." in next(
        row["note"] for row in rows if row["mode"] == "strided"
    )  # whose figures need all 30 videos


def test_the_page_ends_in_a_figure_that_its_commands_draw(tmp_path, monkeypatch):
    monkeypatch.setenv(RENDERS, "1")
    typed(tmp_path, [RENDER[0] + " --frames 4 --size 64x96", *RENDER[1:]], WITHOUT_NETWORKS)
    short = {"seeds": [0], "overrides": {"all": {"optimize": {"steps": 10, "score_every": 5}}}}
    configure(tmp_path, deep_merge(ABLATION, short))
    typed(tmp_path, FIGURE)
    figure = tmp_path / FIGURE[0].split()[-1]
    texts = set(re.findall("<!-- (.*?) -->", figure.with_suffix(".svg").read_text("utf-8")))
    assert {"training steps", *ABLATION["table"]["display_names"].values()} <= texts
    for name in ("trails", "depth", "canonical"):
        assert 'id="axes_1"' in (figure.parent / f"videos/occluder/{name}.svg").read_text("utf-8")


def test_the_chain_of_cotracker_has_the_same_filter(tmp_path, monkeypatch):
    fetch_weights()
    monkeypatch.setenv("PYTHONPATH", f"{ROOT / 'tests' / 'fakes'}:{ROOT}")
    add_scene(tmp_path / "videos", "clip", frames=5)
    own = {"features": SHORT["features"], "sparse": {"cotracker": {"grid": 12}}}
    own["sparse"]["cotracker"]["weights"] = str(cotracker_weights(tmp_path / "cotracker.pth"))
    first = typed(tmp_path, ["everypoint init --chain cotracker", "snakemake"], overrides={"omnimotion-cotracker": own})
    assert {"source_tracks", "features", "filter", "long_tracks", "optimize", "evaluate"} <= set(first.rules)
    assert "Rejected by the cycle check" in (tmp_path / "results/report.html").read_text("utf-8")
    assert not everypoint.load_matches(tmp_path / "results/clip").outcomes(0, 3).notes
    thresholds = {"sparse": {"cotracker": {"cycle_threshold": 2}, "appearance_threshold": 0.6}}
    configure(tmp_path, {"overrides": {"omnimotion-cotracker": thresholds}})
    again = set(typed(tmp_path, ["snakemake -n"]).rules)
    assert "filter" in again
    assert not {"source_tracks", "features"} & again
