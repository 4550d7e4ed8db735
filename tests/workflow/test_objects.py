"""Objects that are marked beside a video are segmented by a stage of their own."""

import numpy as np
import pytest
from PIL import Image

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.unit.applications.segmentation.made import BALL, car, scene, tiny
from tests.unit.supervision.long_tracks import made
from tests.workflow.conftest import add_mp4


@pytest.mark.slow
def test_objects_beside_a_video(workspace, tmp_path_factory):
    folder, (frames, parts) = workspace(), scene(range(4, 16, 2))
    add_mp4(folder.videos, "clip", frames)
    Image.fromarray(labels := np.uint8(car(parts[0]) + 2 * (parts[0] == BALL))).save(folder.videos / "clip.objects.png")
    (marks := folder.videos / "clip.objects.csv").write_text("object;t;x;y\nthing;9;30,5;20\n")
    options, overrides = (
        tiny(tmp_path_factory).options.model_dump() | {"videos": ["webm"]},
        {"motion-model": made.small("motion-model", 5)},
    )
    folder.configure(methods=["motion-model"], overrides=overrides, objects=options, queries={"grid": 16})
    assert "clip has no frame 9 in which to mark the object 'thing'" in folder.run().output

    marks.write_text("object;t;x;y\nthing;3;30,5;20\n")
    folder.finished()
    results, tracks = folder.results / "clip" / "objects", load_tracks(folder.tracks("clip", "motion-model"))
    assert np.array(Image.open(results / "matte-1" / "00000.png"))[labels == 1].mean() > 200
    assert (results / "objects.csv").read_text().count("\nthing,3,") == len(frames)
    assert 'src="./clip/objects/masks/video.mp4"' in (folder.results / "report.html").read_text()
    assert (results / "cutout" / "video.webm").is_file()
    assert all(tracks.objects)

    def masks():
        rows = atomic.read_json(results / "objects.json")["objects"]
        return {row["name"]: (results / "stored" / row["file"]).stat().st_ino for row in rows}

    before = masks()
    marks.write_text("object;t;x;y\nthing;3;28;20\n")
    folder.finished("--until", "objects")
    assert [name for name, inode in masks().items() if inode != before[name]] == ["thing"]

    marks.unlink()
    rules = set(folder.finished().rules)
    assert {"objects", "queries", "optimize", "tracks"} <= rules  # the objects are the model's first layers
    assert not rules & {"frames", "long_tracks"}
    assert not (results / "matte-3").exists()
    tracks = load_tracks(folder.tracks("clip", "motion-model"))
    x, y = tracks.queries[:, 1:].astype(int).T
    assert tracks.objects.tolist() == labels[y, x].astype(str).tolist()

    (folder.videos / "clip.objects.png").unlink()
    (results / "mine.txt").touch()
    assert "long_tracks" not in folder.finished().rules
    assert [path.name for path in results.glob("[!.]*")] == ["mine.txt"]
