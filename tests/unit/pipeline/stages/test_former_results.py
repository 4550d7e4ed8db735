"""What an earlier release has written opens, and means the same."""

import runpy

import numpy as np
import pytest

import everypoint
from everypoint.applications.report.collect import collect
from everypoint.base.artifacts.atomic import load_npz
from everypoint.base.artifacts.points import load_queries
from everypoint.base.artifacts.stored_tracks import load_tracks, save_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.config.load import load_config
from everypoint.config.sections import EvaluateOptions, QueryOptions
from everypoint.data.points.saving import write_tracks
from everypoint.data.video.sources.discover import discover
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.stages import queries as stage
from tests.shared import results_of, shared
from tests.unit.data.points.test_queries import read_queries_csv
from tests.unit.pipeline.stages.test_queries import meta

TABLE = 't,x,y,id,visible\n0,412.5,210,nose,1\n31,388.25,245.5,nose,1\n40,,,nose,0\n12,100,80.5,"ear, left",1\n'


def test_a_table_that_the_viewer_saved(tmp_path):
    """Read as before, and written again without a change."""
    file = tmp_path / "clip.queries.csv"
    file.write_text(TABLE)
    entry = stage.Entry("clip", "images", tmp_path / "clip", queries=file)
    (tmp_path / "clip").mkdir()
    for number in range(50):
        (tmp_path / "clip" / f"{number:02d}.png").touch()
    used = meta(frames=50, size=(480, 640))
    queries, ids, corrections = read_queries_csv(entry, used)
    assert queries.tolist() == [[0, 412.5, 210], [12, 100, 80.5]]
    assert ids == ["nose", "ear, left"]
    assert corrections.column.tolist() == [0, 0]
    np.testing.assert_array_equal(corrections.places, np.float32([[31, 388.25, 245.5], [40, np.nan, np.nan]]))
    assert corrections.visible.tolist() == [True, False]
    write_tracks(file, used, {})
    assert file.read_text() == TABLE


@pytest.mark.parametrize(("version", "more"), [(1, {}), (2, {"error": [[0.0], [0.25]]})])
def test_every_format_of_tracks_opens(tmp_path, version, more):
    arrays = {"tracks": [[[1.5, 2]], [[3, 4]]], "visibility": [[True], [True]], "confidence": [[1], [0.5]]}
    about = {"queries": [[0, 1.5, 2]], "query_ids": ["nose"], "frame_size": [8, 8], "fps": 25.0, "meta": "{}"}
    np.savez(tmp_path / "old.npz", schema_version=version, **arrays, **about, **more)
    save_tracks(tmp_path / "new.npz", load_tracks(tmp_path / "old.npz").select(np.array([0])))
    found = load_tracks(tmp_path / "new.npz")
    assert [of.tolist() for of in (found.xy, found.visible, found.confidence)] == list(arrays.values())
    np.testing.assert_array_equal(found.error, more.get("error", [[np.nan], [np.nan]]))


def test_a_run_of_an_earlier_release():
    """Its points and ground truth are read as that release stored them, and its report can be made."""
    folder = shared("promises/results-b5fb520")
    results, config = folder / "results", load_config(folder / "workflow_config.yaml")
    (entry,) = discover(folder / "videos")
    stored = results / entry.name / "queries"
    evaluate = EvaluateOptions.model_validate(config.evaluate.model_dump())
    (points, ids, _), (truth, occluded), corrections, _ = stage.collect(
        entry, load_meta(results / entry.name / "frames"), QueryOptions(), evaluate
    )
    before = load_queries(stored / "queries.npz")
    assert points.tolist() == before[0].tolist()
    assert ids.tolist() == list(before[1])
    assert [column.tolist() for column in corrections[:3]] == [column.tolist() for column in before[2][:3]]
    annotations = load_npz(stored / "annotations.npz")
    np.testing.assert_array_equal(truth, annotations["points"])
    np.testing.assert_array_equal(occluded, annotations["occluded"])
    plan = make_plan(config.model_dump() | {"videos": str(folder / "videos"), "results": str(results)}, "that run")
    (video,) = collect(results, plan.all_made(), plan.report_presets())
    assert video.failures == []
    assert list(video.results) == list(config.methods)
    assert video.all_warnings == []


@pytest.mark.slow_repeats
@pytest.mark.parametrize("release", ["d4aa83e", "7f844f5", "755636c"])
def test_the_models_of_a_release_open_and_map_points_along_their_stored_tracks(release):
    folder = results_of(release)
    code = folder / "plugin/my_omni.py"
    plugins = {"waves": runpy.run_path(str(code))["waves"]} if code.exists() else {}
    models = sorted(folder.glob("results/*/optimize/*/model.pt"))
    assert models
    for path in models:
        stored = load_tracks(path.parents[2] / "tracks" / path.parent.name / "tracks.npz")
        rows = stored.queries[:, 0] == 0
        mapped = everypoint.load_model(path, plugins=plugins).map(stored.xy[0, rows], 0, 3, choose_depth=False)
        assert mapped.isfinite().all(), path
        if path.parent.name != "motion-model":  # whose stored tracks were refined, and so are not the model's own
            assert np.median(np.abs(mapped.detach().numpy() - stored.xy[3, rows])) < 1e-2, path
