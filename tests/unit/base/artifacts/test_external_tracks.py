"""Each tracker's output, with the names and shapes of its own code, is read as the same tracks."""

import numpy as np
import pytest
import torch

from everypoint.base.artifacts.external.tracks import read_external_tracks
from everypoint.errors import InputError

T, N = 5, 7
XY = np.random.default_rng(0).integers(0, 200, (T, N, 2)).astype(np.float32)  # exact in bfloat16 too
SEEN = np.random.default_rng(1).random((T, N)) < 0.7
BY_POINT = XY.swapaxes(0, 1)


def saved(folder, name, content):
    path = folder / name
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix == ".npz":
        np.savez(path, **content)
    elif path.suffix == ".npy":
        np.save(path, content)
    else:
        torch.save(content, path)
    return path


def assert_same(found, xy=XY, seen=SEEN):
    found = found if len(found.xy) == T else found.transposed()
    np.testing.assert_array_equal(found.xy, xy)
    np.testing.assert_array_equal(found.visible(), seen)


# Half of TAPIR's occluded points have a low occlusion logit, and only their uncertainty rules them out.
UNCERTAIN = ~SEEN & (np.arange(N) % 2 == 0)
TAPIR = {
    "occlusion": np.where(SEEN | UNCERTAIN, -4.0, 4).T[None],
    "expected_dist": np.where(UNCERTAIN, 3.0, -3).T[None],
}
# AllTracker's threshold is 0.6 for the product: 0.75 * 0.75 is below it.
VISCONF = np.where(SEEN, 0.9, 0.75)[..., None].repeat(2, -1)
FILES = {
    "cotracker.pt": {
        "pred_tracks": torch.tensor(XY[None], requires_grad=True),
        "pred_visibility": torch.tensor(SEEN[None]),
    },
    "returned.pt": (torch.tensor(XY[None]).bfloat16(), torch.tensor(SEEN[None])),
    "tapir.npz": {"tracks": BY_POINT[None], **TAPIR},
    "dict.npy": {"tracks": BY_POINT, "visibles": SEEN.T, "model": "tapir"},
    "tapnext.npz": {"tracks": BY_POINT[None], "visible_logits": np.where(SEEN, 0.3, -0.3).T[None, ..., None]},
    "alltracker.npz": {"trajs_e": XY[None], "visconfs_e": VISCONF[None]},
    "with_truth.npz": {"trajs_e": XY, "trajs_g": 0 * XY, "pred_occluded": ~SEEN, "visibility": ~SEEN},
    "dino_infer.npz": {"trajectories": np.dstack([BY_POINT, np.tile(np.arange(T), (N, 1))]), "occlusions": ~SEEN.T},
    "image_like.npz": {"Tracks": XY.astype(int), "Vis": 255 * SEEN.T.astype(np.uint8)},
}


@pytest.mark.parametrize("name", FILES)
def test_one_file(tmp_path, name):
    assert_same(read_external_tracks(saved(tmp_path, name, FILES[name])))


def test_pips_has_no_visibility(tmp_path):
    found = read_external_tracks(saved(tmp_path, "trajs_e.pt", torch.tensor(XY[None])))
    assert found.visibility is None
    assert_same(found, seen=np.ones((T, N), bool))


@pytest.mark.parametrize(
    ("tracks", "visibility"),
    [
        ("tracks.npy", "visibility.npy"),
        ("cotracker_dog_tracks.npy", "cotracker_dog_visibles.npy"),
        ("dog.npy", "dog_vis.npy"),
    ],
)
def test_one_file_per_array(tmp_path, tracks, visibility):
    saved(tmp_path, visibility, SEEN)
    saved(tmp_path, "cotracker_cat_visibles.npy", ~SEEN)
    assert_same(read_external_tracks(saved(tmp_path, tracks, XY)))


def test_the_folders_of_dino_tracker(tmp_path):
    grid = saved(tmp_path, "grid/grid_trajectories/grid_trajectories.npy", BY_POINT)
    saved(tmp_path, "grid/grid_occlusions/grid_occlusions.npy", ~SEEN.T)
    for frame, rows in {0: slice(2), 5: slice(2, 3), 10: slice(3, None)}.items():  # 10 comes after 5
        saved(tmp_path, f"benchmark/trajectories/trajectories_{frame}.npy", BY_POINT[rows])
        saved(tmp_path, f"benchmark/occlusions/occlusion_preds_{frame}.npy", ~SEEN.T[rows])
    for path in (grid, grid.parent, tmp_path / "grid", tmp_path / "benchmark", tmp_path / "benchmark/trajectories"):
        assert_same(read_external_tracks(path))
    (tmp_path / "benchmark/occlusions/occlusion_preds_5.npy").unlink()
    with pytest.raises(InputError, match="do not belong together"):
        read_external_tracks(tmp_path / "benchmark")


@pytest.mark.parametrize("name", ["flows_e", "traj_maps_e"])
def test_the_maps_of_alltracker_become_a_grid_of_tracks(tmp_path, monkeypatch, name):
    monkeypatch.setattr("everypoint.base.artifacts.external.tracks.MAX_TRACKS_OF_MAPS", 6)
    motion = np.arange(T)[:, None] * np.float32([3, -1])
    maps = motion[..., None, None] + (name == "traj_maps_e") * np.mgrid[:4, :6][::-1]
    scores = np.ones((T, 2, 4, 6))
    scores[3:, 1, 2:] = 0.5
    found = read_external_tracks(saved(tmp_path, "a.npz", {name: maps[None], "visconf_maps_e": scores[None]}))
    grid = np.array([(x, y) for y in (0, 2) for x in (0, 2, 4)])
    assert_same(found, grid + motion[:, None], (np.arange(T) < 3)[:, None] | (grid[:, 1] < 2))
    assert found.frame_size == (4, 6)


def test_what_may_be_the_visibility_is_never_ignored_silently(tmp_path, caplog):
    for name, values in {"mask": SEEN.T[None], "valids": SEEN, "not_visible": np.zeros((3, 3))}.items():
        with pytest.raises(InputError, match=f"{name} could be it"):
            read_external_tracks(saved(tmp_path, "a.npz", {"tracks": XY, name: values}))
    read_external_tracks(saved(tmp_path, "a.npz", {"tracks": XY, "vis": SEEN, "confidence": SEEN / 2, "fps": 25}))
    assert caplog.messages[-1].endswith("the visibility comes from vis; not used: confidence")


def test_a_torch_file_with_other_objects_is_refused(tmp_path):
    with pytest.raises(InputError, match="contains other objects than tensors"):
        read_external_tracks(saved(tmp_path, "a.pt", {"tracks": torch.tensor(XY), "where": tmp_path}))
