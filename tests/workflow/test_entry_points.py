"""Every entry point gives the arrays of the workflow, on a clip with all that they could disagree on."""

import contextlib
import functools
from unittest import mock

import numpy as np
import pytest
from PIL import Image

import everypoint
from everypoint.__main__ import main
from everypoint.applications.propagate.layers import placed
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.masks import encoded
from everypoint.interfaces.viewer.opened import Marked, Opened
from everypoint.interfaces.viewer.python_code import python_text
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.trackers.redetection.semantic.search import SemanticSearch
from tests.shared import cached
from tests.unit.applications.segmentation.made import saved, tiny
from tests.unit.interfaces.viewer.made import in_a_thread
from tests.unit.pipeline.clip.made import BAR, CUT, FRAMES, video
from tests.unit.supervision.long_tracks.made import small
from tests.unit.trackers.walker import BESIDE_HEAD, FOOT, HEAD, walker

pytestmark = pytest.mark.slow

MODEL = "motion-model"
IMAGES, CARS = video()
MASK = np.uint8(CARS[1])
OVERRIDES = {"quick": {"features": None, "flow": {"quality": "ultrafast"}}, MODEL: small(MODEL, 10, refine=False)}
POINTS = [(0, 20, 48), (0, 100, 80), (CUT + 1, 60, 30)]
LOGO, CORNERS = np.full((8, 8, 4), 255, np.uint8), [(40, 30), (80, 30), (80, 70), (40, 70)]
PAINT = placed(LOGO, np.float32(CORNERS), MASK.shape)


def images_in(folder):
    return [np.array(Image.open(path)) for path in sorted(folder.glob("*.png"))]


class Entries:
    """A finished run, whose results are ``expected`` by job, and the other ways to them."""

    def __init__(self, workflow, sam):
        self.folder, self.results, self.sam = workflow.folder, workflow.results / "clip", sam
        self.source = saved(workflow.videos / "clip", IMAGES)
        Image.fromarray(MASK).save(workflow.videos / "clip.objects.png")
        rows = "".join(f"{t + 1},{x},{y},{n}\n" for n, (t, x, y) in enumerate(POINTS))
        (workflow.videos / "clip.queries.csv").write_text(f"t,x,y,id\n{rows}")
        self.expected = {}
        for job, image, method in (("sam2", MASK, "sam2"), ("mask", MASK, "motion"), ("paint", PAINT, "motion")):
            Image.fromarray(image).save(workflow.videos / "clip.propagate.png")
            paint = {"shading": False, "methods": [MODEL], "mask_method": method}
            workflow.configure(methods=[*OVERRIDES], overrides=OVERRIDES, frames=FRAMES, objects=sam, paint=paint)
            workflow.finished(*(() if job == "sam2" else ("--", f"results/clip/propagate/{MODEL}")))
            self.expected[job] = images_in(self.results / "propagate" / MODEL)
        self.expected["segment"] = images_in(self.results / "objects" / "masks")
        self.expected |= {name: everypoint.load_tracks(workflow.tracks("clip", name)) for name in OVERRIDES}
        self.viewer = Opened(find_videos(self.results)[0], 0, in_a_thread)
        self.layers = self.save_layers()
        workflow.finished("--", f"results/clip/propagate/{MODEL}")
        self.expected["layers"] = images_in(self.results / "propagate" / MODEL)

    def save_layers(self):
        """Add a layer in another frame, with options of its own, to the paint beside the video."""
        work = self.viewer.work
        image = work.images.add(encoded(np.full((8, 8, 4), (200, 0, 0, 128), np.uint8))[0])
        corners = np.add(CORNERS, 15).tolist()
        item = {"kind": "paint", "name": "red", "image": image, "frame": 3, "corners": corners, "shading": True}
        work.document.edit([("red", None, item)])
        self.viewer.save()
        return self.source.with_name("clip.paint")

    @functools.cached_property
    def objects(self):
        return everypoint.segment(self.source, **FRAMES, **self.sam)

    @functools.cached_property
    def model(self):
        return everypoint.fit(self.source, options=OVERRIDES[MODEL], objects=self.objects, **FRAMES)

    def track(self, source, name):
        return everypoint.track(source, POINTS, preset=name, options=OVERRIDES[name], objects=self.objects, **FRAMES)

    def follow(self, name):
        return list(everypoint.open_clip(self.results, name).follow(POINTS, objects=self.objects))[-1]

    def copied_model(self):
        """The workflow's file, away from the options of its run."""
        (self.folder / "copy.pt").write_bytes((self.results / "optimize" / MODEL / "model.pt").read_bytes())
        return self.folder / "copy.pt"

    def button(self, model=""):
        names = {}
        exec(python_text(self.viewer, clicks(model)), names)
        return names["tracks"]

    def command(self, image, *flags):
        Image.fromarray(image).save(path := self.folder / "image.png")
        return self.command_on(path, *flags)

    def command_on(self, path, *flags):
        assert not main(["propagate", str(self.results), str(path), "--out", str(self.folder / "out"), *flags])
        return images_in(self.folder / "out")

    def segmented_in_viewer(self):
        for stored in self.results.glob("objects/stored/*"):
            stored.unlink()
        with contextlib.closing(Opened(self.viewer.video, 0)) as viewer:
            return viewer.objects.followed()


def clicks(model=""):
    return [Marked(str(n), [Place(*point)], model=model) for n, point in enumerate(POINTS)]


TABLE = {
    ("quick", "python"): lambda e: e.track(e.source, "quick"),
    ("quick", "array"): lambda e: e.track(IMAGES, "quick"),
    ("quick", "follow"): lambda e: e.follow("quick"),
    ("quick", "viewer"): lambda e: e.viewer.track(clicks()),
    ("quick", "button"): lambda e: e.button(),
    (MODEL, "fit"): lambda e: e.model.track(POINTS, objects=e.objects),
    (MODEL, "array"): lambda e: e.track(IMAGES, MODEL),
    (MODEL, "checkpoint"): lambda e: everypoint.track(e.source, POINTS, checkpoint=e.copied_model(), objects=e.objects),
    (MODEL, "follow"): lambda e: e.follow(MODEL),
    (MODEL, "viewer"): lambda e: e.viewer.track(clicks(MODEL)),
    (MODEL, "button"): lambda e: e.button(MODEL),
    ("paint", "fit"): lambda e: e.model.propagate(PAINT, shading=False, objects=e.objects),
    ("paint", "results"): lambda e: everypoint.open_clip(e.results, MODEL).propagate(PAINT, objects=e.objects),
    ("paint", "command"): lambda e: e.command(PAINT),
    ("paint", "viewer"): lambda e: e.viewer.paint.results()[0],
    ("layers", "viewer"): lambda e: e.viewer.paint.result(),
    ("layers", "results"): lambda e: everypoint.open_clip(e.results, MODEL).propagate(e.layers, objects=e.objects),
    ("layers", "command"): lambda e: e.command_on(e.layers),
    ("mask", "fit"): lambda e: e.model.propagate(MASK, mask_method="motion"),
    ("mask", "checkpoint"): lambda e: everypoint.load_model(e.copied_model(), e.source).propagate(
        MASK, mask_method="motion"
    ),
    ("mask", "command"): lambda e: e.command(MASK, "--mask-method", "motion"),
    ("segment", "python"): lambda e: e.objects,
    ("segment", "array"): lambda e: everypoint.segment(IMAGES, masks=MASK, **FRAMES, **e.sam),
    ("segment", "viewer"): lambda e: e.segmented_in_viewer(),
    ("sam2", "results"): lambda e: everypoint.open_clip(e.results).propagate(MASK, mask_method="sam2"),
    ("sam2", "command"): lambda e: e.command(MASK),
}


@pytest.fixture(scope="module")
def entries(workspace, tmp_path_factory):
    made = Entries(workspace(), tiny(tmp_path_factory).options.model_dump(mode="json"))
    yield made
    made.viewer.close()


def test_the_clip_has_all_that_matters(entries):
    tracks = entries.expected["quick"]
    assert (tracks.meta["cuts"], tracks.meta["picture"]) == ([CUT], [0, BAR, 128, 120 - BAR])
    assert (tracks.meta["start"], tracks.meta["working_size"]) == (1, [60, 64])
    assert tracks.objects.tolist() == ["1", "", ""]
    assert not np.array_equal(entries.expected["mask"], entries.expected["sam2"])
    both, white = (entries.expected[job][2][49:81, 59:91] / 255 for job in ("layers", "paint"))  # under the red one
    np.testing.assert_allclose(both[..., 3], 0.5 + 0.5 * white[..., 3], atol=0.01)
    np.testing.assert_allclose(both[..., 1] * both[..., 3], 0.5 * white[..., 1] * white[..., 3], atol=0.01)
    for job in ("segment", "mask", "sam2", "paint", "layers"):
        assert np.any(entries.expected[job][1])
        assert not np.any(entries.expected[job][CUT:])


@pytest.mark.parametrize(("job", "entry"), TABLE)
def test_an_entry_point_gives_the_arrays_of_the_workflow(entries, job, entry):
    found, expected = TABLE[job, entry](entries), entries.expected[job]
    if job not in OVERRIDES:
        np.testing.assert_array_equal(list(found), expected)
        return
    for name in ("xy", "visible", "confidence", "error", "objects", "depth"):
        np.testing.assert_array_equal(getattr(found, name), getattr(expected, name), err_msg=name)
    assert [found.meta[key] for key in ("cuts", "picture")] == [expected.meta[key] for key in ("cuts", "picture")]


# ---------------------------------------------------------------- with the real networks, DINOv2 and refinement

FEW_PATCHES = {"semantic": {"cells": 100}}
REFINED = {
    "quick": FEW_PATCHES | {"flow": {"quality": "ultrafast"}},
    MODEL: small(MODEL, 10, features={"kind": "resnet"}, **FEW_PATCHES),
}
WALKER, LIMBS = walker(8, pan=3), [(0, *FOOT), (0, *HEAD), (0, *BESIDE_HEAD)]


@pytest.fixture(scope="module")
def walking(workspace):
    """A finished run on a figure whose foot the flows lose, and whose head hides a point."""
    cached("resnet18"), cached("dinov2-vits14")
    workflow = workspace()
    saved(workflow.videos / "clip", WALKER)
    rows = "".join(f"{t},{x},{y},{n}\n" for n, (t, x, y) in enumerate(LIMBS))
    (workflow.videos / "clip.queries.csv").write_text(f"t,x,y,id\n{rows}")
    workflow.configure(methods=[*REFINED], overrides=REFINED)
    workflow.finished("--", *(f"results/clip/tracks/{name}/tracks.npz" for name in REFINED))
    return workflow


def assert_same_tracks(found, workflow, name, column=slice(None)):
    """Matrix products round differently for different numbers of points."""
    expected = everypoint.load_tracks(workflow.tracks("clip", name))
    np.testing.assert_allclose(found.xy, expected.xy[:, column], rtol=0, atol=0.05)
    np.testing.assert_array_equal(found.visible, expected.visible[:, column])


@pytest.mark.parametrize("name", REFINED)
def test_python_searches_and_refines_as_the_workflow_does(walking, name):
    if name != "quick":
        clip = everypoint.fit(WALKER, name, options=REFINED[name])
    else:
        clip = everypoint.open_clip(WALKER, name, options=REFINED[name])
    with mock.patch.object(SemanticSearch, "matches", autospec=True, side_effect=SemanticSearch.matches) as searched:
        assert_same_tracks(clip.track(LIMBS), walking, name)
    assert searched.called


@pytest.mark.parametrize("name", REFINED)
def test_clicks_one_after_another_give_the_tracks_of_the_workflow(walking, name):
    with contextlib.closing(Opened(find_videos(walking.results / "clip")[0], 0, in_a_thread)) as viewer:
        for n, (t, x, y) in enumerate(LIMBS):
            click = Marked(f"click {n}", [Place(t, x, y)], model="" if name == "quick" else name)
            assert_same_tracks(viewer.track([click]), walking, name, slice(n, n + 1))
