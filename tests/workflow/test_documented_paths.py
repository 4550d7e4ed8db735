"""A run destroys no file whose content it has not written, and a documented path is current or absent."""

import csv
import os
import shutil

import pytest

from everypoint.interfaces.commands.run.clean import clean
from tests.rights import needs_plain_rights
from tests.workflow.conftest import ROOT, Workflow, add_scene, sha256

pytestmark = pytest.mark.slow  # the tests share one finished run
TABLE, EXPORT = "clip/tracks/chain/tracks.csv", "clip/export/chain/nuke"
OTHER_GRID = {"queries": {"grid": 3, "beside_truth": False}}
OWN_RULES = """
rule before:
    output: "before/{part}.txt"
    shell: "touch {output}"

include: "%s"

rule count:
    input: "results/clip/export/chain/nuke"
    output: "counts/{method}/{key}/{video}.txt"
    shell: "ls {input} | wc -l > {output:q}"
"""


@pytest.fixture(scope="module")
def finished(workspace):
    work = workspace(exports=["nuke"])
    add_scene(work.videos, "clip", frames=4, truth=False)
    work.finished()
    return work


@pytest.fixture
def work(finished, tmp_path):
    """A copy of the finished run, with its hard links."""
    first = {}

    def copy(source, target):
        known = first.setdefault(os.stat(source).st_ino, target)
        return shutil.copy2(source, target) if known == target else os.link(known, target)

    skipped = shutil.ignore_patterns(".snakemake")
    shutil.copytree(finished.folder, tmp_path, dirs_exist_ok=True, ignore=skipped, copy_function=copy)
    return Workflow(tmp_path, **finished.config)


def edit(path, *, in_place=True):
    text = f"{path.read_text()}my note on {path.name}\n"
    if not in_place:
        path.unlink()
    path.write_text(text)
    return text


def saved(work):
    return {path.read_text() for path in work.results.glob("*/edited/**/*") if path.is_file()}


@pytest.mark.parametrize("in_place", [True, False])
def test_an_edited_table_is_moved_aside_and_the_run_tells_where(work, in_place):
    computed, text = sha256(work.results / TABLE), edit(work.results / TABLE, in_place=in_place)
    assert "moved to results/clip/edited/tracks/chain/tracks.csv" in work.finished().output
    assert (saved(work), sha256(work.results / TABLE)) == ({text}, computed)
    assert work.finished("-n").jobs == []
    second = edit(work.results / TABLE) + "and more"
    (work.results / TABLE).write_text(second)
    work.finished()
    clean(work.results)
    assert saved(work) == {text, second}


@pytest.mark.parametrize("flags", ["", "--forceall", f"-- results/{EXPORT} results/{TABLE} all", "--delete-all-output"])
def test_no_way_of_replacing_results_loses_an_edit(work, flags):
    paths = [work.results / TABLE, work.results / "metrics.csv", min((work.results / EXPORT).glob("[!.]*"))]
    texts = {edit(path, in_place=False) for path in paths}
    (notes := work.results / EXPORT / "notes.txt").write_text("mine")
    work.configure(**work.config | ({} if flags in ("--forceall", "--delete-all-output") else OTHER_GRID))
    work.finished(*flags.split())
    assert saved(work) - {"mine"} == texts
    assert notes.exists() or "mine" in saved(work)


def test_a_partial_report_loses_no_edit(work):
    text = edit(work.results / "report" / "summary.json")
    (work.videos / "broken.mp4").write_bytes(b"no video")
    work.run()
    assert text in saved(work)


def test_unedited_results_are_never_moved_aside(work):
    work.configure(**work.config | OTHER_GRID)
    work.finished()
    work.finished("--forceall")
    assert not list(work.results.glob("*/edited"))


def test_own_rules_have_free_wildcards_and_run_again_for_a_changed_export(work):
    work.snakefile = work.folder / "Snakefile"
    work.snakefile.write_text(OWN_RULES % (ROOT / "Snakefile").as_posix())
    count = "counts/My Method/x/a+b.txt"
    work.configure(**work.config | {"seed": 1})
    work.finished("--", count, "before/left_paw.txt")
    before = int((work.folder / count).read_text())
    work.configure(**work.config | OTHER_GRID)
    work.finished("--", "all")
    work.finished("--", count)
    assert int((work.folder / count).read_text()) == len(list((work.results / EXPORT).glob("[!.]*"))) != before


def test_a_stopped_run_leaves_no_outdated_result_and_the_former_ones_return(work):
    config, computed = work.config, sha256(work.results / TABLE)
    work.configure(**config | OTHER_GRID)
    work.finished("--until", "queries")
    assert not any((work.results / name).exists() for name in (TABLE, EXPORT, "metrics.csv", "report.html"))
    work.configure(**config)
    assert "tracks" not in work.finished().rules
    assert sha256(work.results / TABLE) == computed


def test_what_is_no_longer_made_goes(work):
    work.configure(**work.config | {"exports": [], "overlay": {"enabled": True, "max_side": 128}})
    work.finished()
    assert not list(work.results.glob("clip/export/**/nuke"))
    work.configure(**work.config | {"overlay": {"enabled": False}})
    work.finished()
    assert (overlay := work.results / "clip/overlay/chain/overlay.mp4").exists()  # it still shows the current tracks
    work.configure(**work.config | OTHER_GRID)
    work.finished()
    assert not overlay.exists()


def test_all_temp_leaves_the_documented_files(work):
    work.configure(**work.config | OTHER_GRID)
    work.finished("--all-temp")
    assert all((work.results / name).exists() for name in (TABLE, EXPORT, "clip/queries/queries.npz", "metrics.csv"))
    assert work.finished("-n").jobs == []


def test_a_variant_of_a_failed_fit_has_no_scores(workspace):
    def statuses():
        with open(work.results / "metrics.csv", encoding="utf-8") as file:
            return {row["status"] for row in csv.DictReader(file) if row["preset"] == "longer"}

    small = {"preset": "motion-model", "long_tracks": {"per_frame": 30}, "optimize": {"steps": 5}}
    variants = {"short": small, "longer": {"start_from": "short", "optimize": {"steps": 5}}}
    work = workspace(methods=["longer"], variants=variants, overrides={}, figures={"videos": []})
    add_scene(work.videos, "clip", frames=4)
    work.finished()
    assert statuses() == {"ok"}
    small["optimize"]["learning_rate"] = 1e12
    work.configure(**work.config)
    assert work.run().code
    assert "ok" not in statuses()
    assert not work.tracks("clip", "longer").exists()


@needs_plain_rights
def test_a_read_only_store_stops_nothing(work):
    for name in ("users", "keys/tracks"):
        (work.folder / "store" / name).mkdir(parents=True)
    folders = list((work.folder / "store").glob("**/"))
    for folder in folders:
        folder.chmod(0o555)
    try:
        config, first = work.config | {"store": "store"}, sha256(work.results / TABLE)
        work.configure(**config | OTHER_GRID)
        work.finished()
        assert sha256(work.results / TABLE) != first
        work.configure(**config)
        assert "tracks" not in work.finished().rules
        assert sha256(work.results / TABLE) == first
    finally:
        for folder in folders:
            folder.chmod(0o755)


@pytest.mark.parametrize("by_hand", [True, False])
def test_clean_drops_the_frames(work, by_hand):
    clean(work.results)
    assert len(list(work.results.glob("**/frames.npy"))) == 2
    if by_hand:
        (work.results / "clip/frames/frames.npy").unlink()
    assert "decoded frames" in clean(work.results, frames=not by_hand)
    assert not list(work.results.glob("**/frames.npy"))
    assert work.finished("-n").jobs == []
