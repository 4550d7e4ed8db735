"""Exports of objects, and what saving does to a folder."""

import numpy as np
import pytest
from PIL import Image

from everypoint.applications.segmentation.objects import Objects, save_as_results
from everypoint.applications.segmentation.views import logits_of, packed
from everypoint.errors import InputError
from tests.unit.applications.segmentation.made import car, meta_of, scene
from tests.unit.data.video.player import play

FRAMES, PARTS = scene([4, 10, 16])
MASKS = {number: [packed(logits_of(parts == number)) for parts in PARTS] for number in (1, 2, 3)}
OBJECTS = Objects(meta_of(FRAMES), {1: "body", 2: "door", 3: "ball"}, MASKS, FRAMES)


def contents(folder):
    files = [path for path in folder.rglob("*") if path.is_file() and path.suffix != ".everypoint"]
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in files}


@pytest.mark.slow
def test_each_export_is_a_part_of_what_is_saved(tmp_path):
    OBJECTS.save(tmp_path / "all")
    for name, kind in (("masks", "masks"), ("cutout", "cutout"), ("", "mattes"), ("objects.csv", None)):
        OBJECTS.export(tmp_path / "each" / name, kind)
    for name in ("mot.txt", "coco.json"):
        OBJECTS.export(tmp_path / "each" / "boxes" / name)
    (tmp_path / "all" / "boxes" / "manifest.json").unlink()
    assert contents(tmp_path / "each") == contents(tmp_path / "all")
    assert (np.array(Image.open(tmp_path / "all" / "cutout" / "00001.png")) == OBJECTS.cutout(1)).all()


def test_objects_that_touch_have_no_seam():
    alpha = OBJECTS.select(["body", 2]).cutout(0)[..., 3]
    assert (alpha[14:22, 6:18] == 255).all()
    assert ((alpha > 127) == car(PARTS[0])).all()


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "name"), [("prores", "video.mov"), ("webm", "video.webm")])
def test_videos_show_the_cutout(kind, name, tmp_path):
    one = OBJECTS.select("body")
    one.export(tmp_path / name)
    one.save(tmp_path, videos=[kind])
    true = np.array([one.cutout(t) for t in range(3)], float)
    for path in (tmp_path / name, tmp_path / "cutout" / name):
        assert abs(play(path).frames - true)[PARTS == 1].mean() < 4  # both codecs are lossy
        assert play(path).frames[PARTS != 1][:, 3].mean() < 1


def test_saving_removes_deleted_objects_and_nothing_else(tmp_path):
    OBJECTS.save(tmp_path)
    own = dict.fromkeys(["matte-2/notes.txt", "matte-2/00001.png", "matte-9/manifest.json"], b"{}")
    for name, data in own.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(data)
    OBJECTS.select("body").save(tmp_path, cutouts=False)
    assert {name: data for name, data in contents(tmp_path).items() if name.startswith(("matte", "cutout"))} == own
    assert not (tmp_path / "matte-3").exists()


@pytest.mark.parametrize("name", ["objects.csv", "cutout/a.png", "matte-2/a.png", "masks/a.png"])
def test_nothing_is_written_if_a_file_is_in_the_way(name, tmp_path):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_bytes(b"object,t,x,y\n")
    with pytest.raises(InputError, match="choose|already exists"):
        OBJECTS.save(tmp_path)
    assert contents(tmp_path) == {name: b"object,t,x,y\n"}


@pytest.mark.slow
def test_an_edited_table_is_replaced_only_on_request(tmp_path):
    OBJECTS.save(tmp_path, cutouts=False)
    (table := tmp_path / "objects.csv").write_text(edited := table.read_text() + "a note\n")
    with pytest.raises(InputError, match="objects.csv already exists"):
        OBJECTS.save(tmp_path, cutouts=False)
    OBJECTS.save(tmp_path, cutouts=False, overwrite=True)
    assert (tmp_path / "objects.csv.before").read_text() == edited != table.read_text()


@pytest.mark.slow
def test_an_edit_that_keeps_the_size_of_a_file_is_not_lost(tmp_path):
    OBJECTS.save(tmp_path, cutouts=False)
    (boxes := tmp_path / "boxes" / "mot.txt").write_bytes(edited := b"2" + boxes.read_bytes()[1:])
    with pytest.raises(InputError, match="boxes is not empty"):
        OBJECTS.save(tmp_path, cutouts=False)
    assert boxes.read_bytes() == edited


@pytest.mark.slow
def test_a_stage_leaves_no_record_and_spares_a_table_of_marks(tmp_path):
    for _ in range(2):
        save_as_results(OBJECTS, tmp_path, cutouts=False, videos=())
    assert not list(tmp_path.rglob("*.everypoint"))
    (tmp_path / "objects.csv").write_text("object,t,x,y\n")
    with pytest.raises(InputError, match="would be overwritten"):
        save_as_results(OBJECTS, tmp_path, cutouts=False, videos=())


@pytest.mark.parametrize(("name", "kind"), [("a.mov", None), ("a", "cutout")])
def test_a_stopped_export_leaves_no_result(name, kind, tmp_path):
    def stop(share):
        if share > 0.5:
            raise LookupError

    with pytest.raises(LookupError):
        OBJECTS.export(tmp_path / name, kind, progress=stop)
    assert not (tmp_path / name).exists()


@pytest.mark.parametrize(("kind", "sentence"), [(None, "name one of prores"), ("webm", "end its name with .webm")])
def test_a_wrong_format_gets_a_sentence(kind, sentence, tmp_path):
    with pytest.raises(InputError, match=sentence):
        OBJECTS.export(tmp_path / "a.mp4", kind)
