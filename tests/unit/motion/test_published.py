"""Published checkpoints answer as their own programs do: through Python, the commands, and after an import."""

import json
import pickle
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch

import everypoint
from everypoint.__main__ import main
from everypoint.geometry import inside_index
from everypoint.motion.inference.readout import model_tracks
from tests.shared import shared
from tests.unit.motion.checkpoints import VARIANTS, published

IMPORTED = Path("results/clip/imported/model.pt")
IMPORT = ["import", "model.pth", "--video", "clip", "--no-run"]
EXACT = 0.002  # px from the published program in float64; its own float32 is up to 0.07 px away


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def video(frames, folder="clip", size=(48, 64)):
    Path(folder).mkdir(parents=True)
    image = np.random.default_rng(0).integers(0, 255, (*size, 3), np.uint8)
    for t in range(frames):
        cv2.imwrite(f"{folder}/{t:05}.png", image)
    return folder


@pytest.mark.slow
@pytest.mark.parametrize(
    "name, mean", [("omnimotion", ""), ("omnimotion", "_mean"), ("omnimotion_released", ""), ("cadex", "")]
)
def test_the_vectors_of_the_published_programs(name, mean, monkeypatch):
    vectors = np.load(shared("vectors/published_checkpoint_vectors.npz"))
    content = torch.load(shared(f"vectors/{name.split('_')[0]}_checkpoint.pth"), weights_only=True)
    options, flags = ({"use_max_loc": False}, ["--no-use-max-loc"]) if mean else ({}, [])
    if "released" in name:
        content["deform_mlp"] = {
            k: v for k, v in content["deform_mlp"].items() if "affine" not in k and "mask" not in k
        }
    with monkeypatch.context() as patch:
        patch.setattr(torch.serialization, "location_tag", lambda _: "cuda:0")
        torch.save(content, "model.pth")
    clip, some = video(content["num_imgs"]), slice(None if name == "cadex" else 12)
    source, target = vectors[f"{name}_pairs"].repeat(len(range(64)[some]), axis=0).T
    queries = np.column_stack([source, vectors[f"{name}_pixels"][:, some].reshape(-1, 2) + 0.5])
    xy = vectors[f"{name}{mean}_xy_f64"][:, some].reshape(-1, 2)
    hidden = vectors[f"{name}_mean_occlusion_score_f64"] > 0.99 if mean else vectors[f"{name}_occluded"]
    assert main([*IMPORT, *flags]) == 0
    for given in ({"checkpoint": "model.pth", "published": options}, {"checkpoint": IMPORTED}):
        found, at = everypoint.track(clip, queries, **given), (target, np.arange(len(target)))
        np.testing.assert_allclose(found.xy[at] - 0.5, xy, atol=EXACT)
        np.testing.assert_array_equal(found.visible[at], ~hidden[:, some].ravel() & inside_index(xy, 48, 64))


@pytest.mark.parametrize("variant", VARIANTS)
def test_every_layout_in_a_video_of_twice_its_size(variant, caplog):
    queries = np.float32([[0, 20, 10], [3, 40.5, 30.25], [1, 8, 44]])
    expected = model_tracks(published("model.pth", variant), queries)
    assert np.ptp(expected.tracks, axis=0).max() > 0.2
    points = (queries + np.array([0, 0.5, 0.5])) * [1, 2, 2]
    found = everypoint.track(video(4, size=(96, 128)), points, checkpoint="model.pth", published={"size": (48, 64)})
    np.testing.assert_allclose(found.xy / 2 - 0.5, expected.tracks, atol=EXACT)
    np.testing.assert_array_equal(found.visible, expected.visible)
    assert ("near -0.5" in caplog.text) == (variant == "released")


@pytest.mark.slow
@pytest.mark.parametrize(
    "change, sentence",
    [
        (lambda c: c.pop("deform_mlp"), "it lacks deform_mlp"),
        (lambda c: c["color_mlp"].pop("linear.1.bias"), "it lacks color_mlp.linear.1.bias"),
        (lambda c: c["color_mlp"].update({"linear.1.weight": torch.ones(3, 3)}), "do not fit each other"),
        (lambda c: c["color_mlp"]["linear.1.bias"].fill_(torch.nan), "not numbers"),
        (lambda c: c.update(num_imgs=9), "has 9 frames, but clip has 4"),
        (lambda c: c.update(optimizer=Path("a")), "something other than tensors"),
        (lambda c: c.update(everypoint={"format": 2}), "a newer everypoint"),
    ],
)
def test_what_does_not_fit_gets_a_sentence_and_writes_nothing(change, sentence, capsys):
    published("model.pth"), video(4)
    change(content := torch.load("model.pth", weights_only=True))
    torch.save(content, "model.pth")
    assert main(IMPORT) == 1
    assert sentence in capsys.readouterr().err
    assert not Path("results").exists()


@pytest.mark.slow
def test_an_interrupted_import_leaves_the_model_before(monkeypatch):
    def interrupted(_, file):
        file.write(b"half")
        raise KeyboardInterrupt

    published("model.pth"), video(6)
    assert main([*IMPORT, "--max-frames", "4"]) == 0
    before = IMPORTED.read_bytes()
    assert torch.load(IMPORTED, weights_only=True)["everypoint"]["format"] == 1
    monkeypatch.setattr(torch, "save", interrupted)
    assert main([*IMPORT, "--max-frames", "4", "--far", "3"]) == 130
    assert [path.read_bytes() for path in IMPORTED.parent.iterdir()] == [before]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("suffix", ["pkl", "npy"])
def test_the_figures_of_run_eval(suffix):
    vectors = np.load(shared("vectors/published_checkpoint_vectors.npz"))
    video(20, "dataset/my_clip/color")
    for folder in ("dataset/tapvid/annotations", "runs/240101_my_clip"):
        Path(folder).mkdir(parents=True)
    known = {"davis": {key: vectors[f"cadex_eval_{key}"] for key in ("query_points", "target_points", "occluded")}}
    with open(f"dataset/tapvid/annotations/my_clip.{suffix}", "wb") as file:
        pickle.dump(known, file) if suffix == "pkl" else np.save(file, known)
    Path("runs/240101_my_clip/model_011000.pth").touch()
    Path("runs/240101_my_clip/model_022000.pth").symlink_to(shared("vectors/cadex_checkpoint.pth"))
    assert main(["evaluate-checkpoints", "runs", "--json", "scores.json", "--methods"]) == 0
    found = json.loads(Path("scores.json").read_text())["240101_my_clip"]["checkpoint, as run_eval.py"]
    assert found == pytest.approx(
        dict(zip(vectors["cadex_eval_metric_names"], vectors["cadex_eval_metrics_f64"])), abs=1e-4
    )


def test_a_tapvid_file_with_a_preset_beside_and_a_folder_that_fails(capsys):
    frames = np.random.default_rng(0).integers(0, 255, (1, 48, 64, 3), np.uint8).repeat(4, 0)
    still = {"video": frames, "points": np.full((1, 4, 2), 0.5, np.float32), "occluded": np.zeros((1, 4), bool)}
    Path("set.pkl").write_bytes(pickle.dumps({"still": still}))
    for name in ("still", "other"):
        Path(f"runs/{name}").mkdir(parents=True)
        published(f"runs/{name}/model.pth")
    assert main(["evaluate-checkpoints", "runs", "--dataset", "set.pkl", "--methods", "draft"]) == 1
    out, err = capsys.readouterr()
    assert "mean of 1 draft 100.0 100.0 100.0" in " ".join(out.split())
    assert "no annotations for runs/other" in err
