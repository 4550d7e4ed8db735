"""What runs again after a change, asked of Snakemake itself."""

import os
import re
from contextlib import contextmanager
from pathlib import Path

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.video import load_frames
from everypoint.config.load import deep_merge
from tests.workflow.conftest import ROOT, SIZE, Run, add_gif, add_scene, frames_of

pytestmark = pytest.mark.slow  # tests/unit/pipeline/plan/test_reruns.py asks the plan alone, and is quick
METHODS = ["quick", "motion-model"]


@pytest.fixture(scope="module")
def workflow(workspace):
    """A folder of images with ground truth and a gif, tracked once by two presets."""
    folder = workspace(methods=METHODS)
    add_scene(folder.videos, "scene")
    add_gif(folder.videos, "small", frames_of("parallax", 4))
    folder.first = folder.finished()
    return folder


def jobs_of(run: Run, *rules: str) -> set[str]:
    """Its jobs, of these rules or of all, without the hashes of options."""
    jobs = (re.sub(r" [a-z]+-[0-9a-f]{6}\b", "", job) for job in run.jobs)
    return {job for job in jobs if not rules or job.split()[0] in rules}


MODEL = ("matches", "optimize")
CHANGES = [  # what tests/unit/pipeline/plan/test_reruns.py asks of the plan, asked of Snakemake itself
    ({"seed": 1}, ("matches", "optimize", "tracks", "evaluate", "report"), ""),
    ({"jobs": {"minutes": 5.0}}, (), ""),
    ({"overrides": {"all": {"flow": {"quality": "fast"}}}}, ("flow", *MODEL, "tracks", "evaluate", "report"), ""),
    (
        {"overrides": {"motion-model": {"matches": {"cycle_threshold": 2.5}}}},
        (*MODEL, "tracks", "evaluate"),
        "motion-model",
    ),
    ({"overrides": {"motion-model": {"model": {"blocks": 3}}}}, ("optimize", "tracks", "evaluate"), "motion-model"),
    ({"overrides": {"quick": {"every_frame": True}}}, ("tracks", "evaluate"), "quick"),
]


@pytest.mark.parametrize(("change", "rules", "preset"), CHANGES, ids=str)
def test_a_key_runs_what_depends_on_it(workflow, change, rules, preset):
    before = workflow.config
    try:
        workflow.configure(**deep_merge(before, change))
        found = jobs_of(workflow.finished("-n"))
    finally:
        workflow.configure(**before)
    expected = jobs_of(workflow.first, *rules) if rules else set()
    if preset:
        other = {"quick", "motion-model"} - {preset}
        expected = {job for job in expected if not other & set(job.split())} | {"report"}
    assert found == expected


def updated(workflow, stage: str, *extra: str) -> Run:
    """A dry run of a release in which a stage has a new version."""
    try:
        workflow.update(stage)
        return workflow.finished("-n", *extra)
    finally:
        workflow.prelude = ""


def test_a_raised_version_runs_that_stage_and_what_follows(workflow):
    assert jobs_of(updated(workflow, "tracks")) == jobs_of(workflow.first, "tracks", "evaluate", "report")


def test_a_new_description_of_the_frames_fits_no_model(workflow):
    assert set(updated(workflow, "frames").rules) == {"frames", "queries", "tracks", "evaluate", "report"}


def test_a_corrected_expensive_stage_runs_again(workflow):
    expected = jobs_of(workflow.first, "flow", *MODEL, "tracks", "evaluate", "report")
    run = updated(workflow, "flow")
    assert jobs_of(run) == {job for job in expected if "quick" not in job}
    assert "because an update of everypoint has corrected the stage flow" in run.output


def test_the_same_version_runs_nothing(workflow):
    wrapper = workflow.folder / "same.smk"
    wrapper.write_text(f"include: {str(ROOT / 'Snakefile')!r}\n")
    assert workflow.finished("-n", "-s", str(wrapper), "all").jobs == []


@contextmanager
def without(path: Path):
    """A result that is not there for a while; its time stays what it was."""
    aside = path.with_name(f"{path.name}.aside")
    path.rename(aside)
    try:
        yield
    finally:
        aside.rename(path)


def only(folder: Path, pattern: str) -> Path:
    (found,) = folder.glob(pattern)
    return found


@pytest.mark.parametrize(
    ("result", "rules"),
    [
        ("flow/*/1of1", []),
        ("frames/frames.npy", []),
        ("optimize/motion-model/train.jsonl", ["report"]),
        ("tracks/motion-model/tracks.csv", ["report"]),
        ("optimize/motion-model", ["report", "restore_optimize"]),
        ("tracks/motion-model", ["report", "restore_tracks"]),
        ("evaluate/motion-model", ["evaluate", "report"]),
    ],
)
def test_a_deleted_result_comes_back_if_the_report_shows_it(workflow, result, rules):
    with without(only(workflow.results / "scene", result)):
        assert workflow.finished("-n").rules == rules


def test_files_written_again_with_equal_bytes_run_nothing(workflow):
    for path in (workflow.videos / "small.gif", workflow.results / "small" / "queries" / "queries.npz"):
        content = path.read_bytes()
        path.write_bytes(content)
    assert workflow.finished("-n").jobs == []


def test_another_content_runs_that_video(workflow):
    path = workflow.videos / "small.gif"
    content, times = path.read_bytes(), path.stat()
    add_gif(workflow.videos, "small", frames_of("rotation", 4))
    try:
        jobs = workflow.finished("-n").jobs
    finally:
        path.write_bytes(content)
        os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))
    assert all("small" in job for job in jobs if job != "report")
    assert {job.split()[0] for job in jobs} == {"frames", "queries", "flow", "matches", "optimize", "tracks", "report"}


def overwrite(folder: Path, pictures) -> None:
    """Images without compression, numbered, all of one size."""
    folder.mkdir(exist_ok=True)
    for number, picture in enumerate(pictures):
        assert cv2.imwrite(str(folder / f"{number}.bmp"), picture[..., ::-1])


def test_images_and_masks_that_are_overwritten_by_others_of_equal_size_run_that_video(workspace):
    folder = workspace()
    images, masks = folder.videos / "clip", folder.videos / "clip.mask"
    overwrite(images, frames_of("parallax", 4))
    overwrite(masks, [255 * np.ones((*SIZE, 3), np.uint8)] * 4)
    add_gif(folder.videos, "other", frames_of("parallax", 4))
    folder.finished()
    sizes = [path.stat().st_size for path in sorted(images.iterdir())]
    for path in (*images.iterdir(), *masks.iterdir()):
        path.touch()
    assert folder.finished("-n").jobs == []  # a touch is no change
    overwrite(images, frames_of("rotation", 4))
    assert [path.stat().st_size for path in sorted(images.iterdir())] == sizes
    jobs = folder.finished().jobs
    assert {"frames clip", "tracks clip chain"} <= set(jobs)
    assert not [job for job in jobs if "other" in job]
    assert np.array_equal(load_frames(folder.results / "clip" / "frames"), frames_of("rotation", 4))
    assert folder.finished("-n").jobs == []
    half = 255 * np.ones((*SIZE, 3), np.uint8)
    half[:, SIZE[1] // 2 :] = 0
    overwrite(masks, [half] * 4)
    assert {"queries clip", "tracks clip chain"} <= set(folder.finished("-n").jobs)


def test_a_video_with_the_name_of_another_leaves_its_results_alone(workspace):
    folder = workspace()
    add_gif(folder.videos, "b", frames_of("parallax", 3))
    folder.finished()
    for name in ("B", "other"):
        add_gif(folder.videos, name, frames_of("rotation", 3))
    first = folder.finished("-n")
    (new,) = {video for job in first.jobs for video in job.split()[1:2] if video.startswith("B-")}
    assert f"are now called: B.gif is {new}, b.gif is b" in first.output
    assert {video for job in first.jobs for video in job.split()[1:2]} == {new, "other"}
    assert folder.finished("-n", "--config", "results=other").jobs  # another folder of results has names of its own
    assert folder.finished("-n").jobs == first.jobs
