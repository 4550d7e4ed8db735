"""What no label can measure is missing, also for a tracker that is far off."""

import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.data.video.datasets.base import Labels
from everypoint.data.video.datasets.ego_points import EgoLabels
from everypoint.evaluate.datasets import METRICS
from everypoint.evaluate.protocol import evaluate_tracks, is_scored
from tests.unit.applications.report.made import tracks_of

FRAMES, SIZE = 11, (64, 64)
STILL = np.full((FRAMES, 1, 2), 32.0)


def labelled(*frames):
    """The annotations of one still point, which is unknown in all other frames."""
    points = np.full((1, FRAMES, 2), np.nan, np.float32)
    points[:, list(frames)] = 0.5
    return {"points": points, "occluded": np.zeros((1, FRAMES), bool)}


def scores_of(*frames):
    return evaluate_tracks(tracks_of(STILL, SIZE), **labelled(*frames), modes=["first"])["modes"]["first"]


def test_temporal_coherence_needs_three_labels_in_a_row():
    sparse = scores_of(0, 5, 10)
    assert sparse["average_jaccard"] == 1
    assert np.isnan([sparse["temporal_coherence"], sparse["temporal_coherence_predvis"]]).all()
    assert scores_of(0, 1, 2)["temporal_coherence"] == 0


@pytest.mark.parametrize("frames", [(), (0,)])
def test_queries_alone_give_no_score(frames):
    assert not is_scored(scores_of(*frames))


@pytest.mark.parametrize("name", METRICS)
def test_queries_alone_give_no_score_of_a_data_set(name):
    first, never = np.arange(FRAMES)[:, None] == 0, np.zeros((FRAMES, 1), bool)
    masks = STILL, first, never, first
    labels = EgoLabels(*masks, never, never, first) if name == "egopoints" else Labels(*masks)
    assert not is_scored(METRICS[name](labels, STILL, ~never, SIZE))


def test_the_command_counts_the_videos_of_each_mean(tmp_path, capsys):
    for folder in ("truth", "tracks"):
        (tmp_path / folder).mkdir()
    for name, frames in {"dense": (0, 1, 2), "sparse": (0, 5), "single": (0,)}.items():
        np.savez(tmp_path / f"truth/{name}.annotations.npz", **labelled(*frames))
        np.savez(tmp_path / f"tracks/{name}.npz", tracks=STILL, visibility=np.ones((FRAMES, 1), bool), frame_size=SIZE)
    assert main(["evaluate", str(tmp_path / "tracks"), str(tmp_path / "truth"), "--query-mode", "first"]) == 0
    of_videos, mean = capsys.readouterr().out.split("mean over 2 videos")
    assert of_videos.count("no score in query mode first") == 1
    assert [line.split()[0] for line in mean.splitlines() if "(of 1 only)" in line] == ["temporal", "predicted"]
