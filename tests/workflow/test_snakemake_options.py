"""Options of Snakemake itself do what the docs say."""

import pytest

from tests.workflow.conftest import Workflow, add_scene


def test_a_batch_plans_its_share_of_the_videos(tmp_path):
    workflow = Workflow(tmp_path)
    for name in "abcd":
        (workflow.videos / f"{name}.mp4").touch()
    jobs = workflow.finished("-n", "videos", "--batch", "videos=2/4").jobs
    assert jobs == ["frames b", "queries b", "tracks b chain"]


@pytest.mark.slow
def test_changed_options_are_noticed_with_the_other_persistence(tmp_path):
    workflow, other = Workflow(tmp_path), ("-n", "--until", "frames", "--persistence-backend", "db")
    add_scene(workflow.videos, "a", frames=4, truth=False)
    workflow.finished("--until", "frames")
    assert workflow.finished(*other).jobs == []
    workflow.configure(frames={"max_frames": 3})
    assert workflow.finished(*other).jobs == ["frames a"]
