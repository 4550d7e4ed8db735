"""No stale results, nothing overwritten, and nothing executed that lies beside the videos."""

import os
import shutil

import pytest

from everypoint.base.artifacts.locks import take
from everypoint.pipeline.plan.results import LOCK
from tests.workflow.conftest import Workflow, add_gif, frames_of

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace()
    add_gif(folder.videos, "clip", frames_of("parallax", 3))
    (folder.videos / "clip.queries.csv").write_text("t,x,y\n0,20,20\n")
    folder.first = folder.finished()
    return folder


@pytest.mark.parametrize("name", ["clip.gif", "clip.queries.csv"])
def test_an_older_file_in_the_place_of_another_is_noticed(workflow, name):
    """``cp -p`` and most synchronising programs bring the old time along."""
    path = workflow.videos / name
    content, times = path.read_bytes(), path.stat()
    if name.endswith("gif"):
        add_gif(workflow.videos, "clip", frames_of("rotation", 3))
    else:
        path.write_text("t,x,y\n0,30,20\n")  # as long as before
    os.utime(path, (times.st_atime - 10_000, times.st_mtime - 10_000))
    rules = workflow.finished("-n").rules
    path.write_bytes(content)
    assert {"queries", "tracks", "report"} <= set(rules)
    assert ("frames" in rules) == name.endswith("gif")
    assert workflow.finished("-n").jobs == []  # the old content again, with a new time


def elsewhere(workflow, tmp_path, *extra: str, **keys):
    """A run into the same results from another working directory."""
    other = Workflow(tmp_path / "elsewhere")
    paths = {"videos": str(workflow.videos), "results": str(workflow.results)}
    other.configure(**{**workflow.config, **paths, **keys})
    return other.finished(*extra)


def test_a_run_from_another_directory_knows_how_results_were_made(workflow, tmp_path):
    assert elsewhere(workflow, tmp_path, "-n").jobs == []
    assert set(elsewhere(workflow, tmp_path, "-n", seed=1).rules) == {"tracks", "report"}


def test_results_that_were_moved_stay_up_to_date_and_those_without_keys_do_not(workspace):
    folder = workspace()
    add_gif(folder.videos, "clip", frames_of("parallax", 3))
    folder.finished()
    folder.results.rename(folder.folder / "moved")
    assert folder.finished("-n", "--config", "results=moved").jobs == []
    shutil.copytree(folder.folder / "moved", folder.results, ignore=shutil.ignore_patterns(".*"))
    assert set(folder.finished("-n").rules) == {"frames", "queries", "tracks", "report"}


def test_a_link_to_another_folder_replaces_nothing(workspace):
    """``videos`` is a link, which first leads to one shoot and then to another one with equal names of files."""
    folder = workspace()
    for name, scene in (("first", "parallax"), ("second", "rotation")):
        (folder.folder / name).mkdir()
        add_gif(folder.folder / name, "clip", frames_of(scene, 3))
    folder.videos.rmdir()
    folder.videos.symlink_to("first")
    folder.finished()
    folder.videos.unlink()
    folder.videos.symlink_to("second")
    run = folder.run()
    assert run.code != 0
    assert "rename one of the two" in run.output


def test_a_file_beside_a_video_or_another_way_to_write_its_path_decodes_nothing(workspace):
    folder = workspace()
    add_gif(folder.videos, "clip", frames_of("parallax", 3))
    folder.finished()
    assert folder.finished("-n", "--config", f"videos={folder.videos}").jobs == []
    (folder.videos / "clip.queries.csv").write_text("t,x,y\n0,20,20\n")
    assert set(folder.finished("-n").rules) == {"queries", "tracks", "report"}


def test_a_second_run_into_the_same_results_waits_for_nobody(workflow, tmp_path):
    """Also from another working directory, whose own lock is free."""
    held = take(workflow.results / LOCK)
    try:
        run = workflow.run("--forcerun", "report")
    finally:
        os.close(held)
    assert run.code != 0
    assert "everypoint: another run is using results" in run.output
    assert "Traceback" not in run.output


def test_a_video_of_another_folder_with_the_same_name_replaces_nothing(workflow):
    before = workflow.tracks("clip").read_bytes()
    second = workflow.folder / "second"
    second.mkdir()
    add_gif(second, "clip", frames_of("rotation", 3))
    run = workflow.run("--config", "videos=second")
    assert run.code != 0
    assert "results/clip is the result of" in run.output
    assert "rename one of the two" in run.output
    assert workflow.tracks("clip").read_bytes() == before


def test_files_of_the_user_are_not_overwritten(workspace):
    folder = workspace()
    add_gif(folder.videos, "clip", frames_of("parallax", 3))
    (folder.folder / "config.yaml").write_text("mine: true\n")
    done = folder.command("run", "videos", "--results", ".", "--methods", "chain")
    assert done.returncode == 1
    assert "config.yaml would be overwritten: everypoint did not make it" in done.stderr
    assert (folder.folder / "config.yaml").read_text() == "mine: true\n"
    (folder.folder / "report.html").write_text("mine")
    run = folder.run("--config", "results=.")
    assert run.code != 0
    assert "report.html would be overwritten" in run.output
    assert (folder.folder / "report.html").read_text() == "mine"


def test_nothing_in_the_working_directory_is_executed(workspace):
    folder = workspace()
    folder.forks = False  # a fork has imported these modules already
    add_gif(folder.videos, "clip", frames_of("parallax", 3))
    ran = folder.folder / "RAN"
    for module in ("yaml", "numpy", "argparse", "pydantic", "snakemake"):
        (folder.folder / f"{module}.py").write_text(f"open({str(ran)!r}, 'a').write({module!r})\n")
    profile = folder.folder / "profiles" / "default" / "config.yaml"
    profile.parent.mkdir(parents=True)
    profile.write_text(f"default-resources: [\"x=open({str(ran)!r}, 'w').write('profile')\"]\n")
    done = folder.command("run", "videos", "--methods", "chain", "-n", "--verbose")
    assert done.returncode == 0, done.stderr
    assert "rule tracks:" in done.stdout + done.stderr
    assert not ran.exists(), ran.read_text()


HOSTILE = (
    *("a<results>b", "c{word}d", '"; touch RAN; $(touch RAN)', "-i", "two\nlines", "<img src=x onerror=alert(1)>"),
    "n" * 240,
)


def test_odd_files_stop_no_other_video(workspace):
    """A link to itself, pipes that nobody writes, and names that mean something to Snakemake, shells and browsers."""
    folder = workspace()
    for name in HOSTILE:
        add_gif(folder.videos, name, frames_of("parallax", 3))
    (folder.videos / "loop.mp4").symlink_to("loop.mp4")
    for name in ("pipe.mp4", "c{word}d.queries.csv"):
        os.mkfifo(folder.videos / name)
    run = folder.finished()
    assert run.rules.count("tracks") == len(HOSTILE)
    assert "skipped, because they are links that lead nowhere: loop.mp4" in run.output
    assert "skipped, because they are pipes or devices, not files: c{word}d.queries.csv, pipe.mp4" in run.output
    assert not list(folder.folder.rglob("RAN"))
    assert "<img src=x" not in (folder.results / "report.html").read_text()


def test_an_export_replaces_no_file(workflow):
    """Neither the tracks themselves nor a video whose name was typed by mistake."""
    tracks = str(workflow.tracks("clip"))
    for path in (workflow.tracks("clip"), workflow.videos / "clip.gif"):
        before = path.read_bytes()
        done = workflow.command("export", tracks, str(path), "--format", "csv")
        assert done.returncode == 1
        assert "already exists" in done.stderr
        assert path.read_bytes() == before
