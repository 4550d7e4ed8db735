"""The motion model: camera maps, transport between frames, its file."""

import numpy as np
import pytest
import torch

from everypoint.errors import ArtifactError
from everypoint.motion.files import load_model, save_model
from everypoint.motion.planes.model import PlanesModel
from tests.unit.motion.planes.made import SIZE, model, options, pixels, set_camera


def camera_path(frames: int) -> np.ndarray:
    """A camera that pans, turns and zooms: affine maps [T, 3, 3] into frame 0."""
    affine = np.repeat(np.eye(3)[None], frames, axis=0)
    for t in range(frames):
        angle, zoom = 0.04 * t, 1.03**t
        turn = zoom * np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
        affine[t, :2] = np.column_stack([turn, [3.0 * t, -1.5 * t]])
    return affine


@pytest.mark.slow_repeats
@pytest.mark.parametrize("frames", [2, 5, 25, 100])
def test_camera_map_and_its_inverse(frames):
    made = model(frames)
    set_camera(made, camera_path(frames))
    xy, frame, _, _ = pixels(500, frames)
    with torch.no_grad():
        parts = made.bijection.frame_parts()
        there = made.place(made.anchor(xy, frame, parts), frame, parts)
    assert (there.xy - xy).abs().max() < 1e-4 * (1 + 1.03**frames / 4)  # px; zoomed-out frames are small in the plane


@pytest.mark.slow
def test_camera_motion_alone_transports_like_the_affine_maps():
    """With couplings that are the identity the model is the camera path."""
    made = model(6)
    with torch.no_grad():
        for conditioner in made.bijection.conditioners:
            conditioner.last.weight.zero_()
    affine = camera_path(6)
    set_camera(made, affine)
    xy, i, j, _ = pixels(300, 6)
    with torch.no_grad():
        moved = made.transport(xy, i, j).xy.numpy()
    for n in range(300):
        expected = np.linalg.inv(affine[j[n]]) @ affine[i[n]] @ [*xy[n].tolist(), 1]
        np.testing.assert_allclose(moved[n], expected[:2], atol=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize("frames", [2, 5, 25])
def test_transport_over_a_third_frame_is_the_direct_one(frames):
    made = model(frames, wild=3.0, blocks=6)
    set_camera(made, camera_path(frames))
    xy, i, j, k = pixels(2000, frames)
    with torch.no_grad():
        parts = made.bijection.frame_parts()
        anchor = made.anchor(xy, i, parts)
        local = made.bijection.local(anchor.points[:, 0], j, parts)
        again = made.bijection.canonical(local, j, parts)
        direct = made.place(anchor, k, parts)
        over = made.place(anchor._replace(points=again[:, None]), k, parts)
        same = made.transport(xy, i, i, parts)
    assert (over.xy - direct.xy).abs().max() < 1e-4
    assert (over.z - direct.z).abs().max() < 1e-5
    assert (same.xy - xy).abs().max() < 1e-4
    assert (same.z - made.depth(xy, i)).abs().max() < 1e-5


def test_depth_of_a_pixel_is_that_of_its_frame():
    made = model(3)
    maps = np.random.default_rng(0).normal(size=(3, *made.depth.size)).astype(np.float32)
    made.depth.map.data.copy_(torch.from_numpy(maps).view(-1, 1))
    torch.testing.assert_close(made.depth.maps(), torch.from_numpy(maps))
    xy, frame, _, _ = pixels(100, 3)
    torch.testing.assert_close(made.lift(xy, frame)[:, 2], made.depth(xy, frame))


def test_equal_seeds_give_equal_models():
    first, second, other = model(6, seed=1), model(6, seed=1), model(6, seed=2)
    for (name, a), b in zip(first.state_dict().items(), second.state_dict().values()):
        assert torch.equal(a, b), name
    assert any(not torch.equal(a, b) for a, b in zip(first.parameters(), other.parameters()))


def test_making_a_model_leaves_the_global_generator_where_only_it_was():
    """Initial values come from the seed alone, whatever was drawn before."""
    torch.manual_seed(3)
    first = model(6)
    torch.manual_seed(4)
    for a, b in zip(first.parameters(), model(6).parameters()):
        assert torch.equal(a, b)


# ------------------------------------------------------------------------------------------------ the file


@pytest.mark.slow
def test_saved_and_loaded_model_transports_bit_for_bit(tmp_path):
    made = model(6, wild=10.0, seed=11, blocks=6)
    set_camera(made, camera_path(6))
    save_model(tmp_path / "model.pt", made)
    loaded = load_model(tmp_path / "model.pt")
    xy, i, j, _ = pixels(1000, 6)
    with torch.no_grad():
        expected = made.transport(xy, i, j)
    got = loaded.transport(xy, i, j)
    assert torch.equal(got.xy, expected.xy)
    assert torch.equal(got.z, expected.z)
    assert not any(parameter.requires_grad for parameter in loaded.parameters())
    assert (loaded.frames, loaded.frame_size, loaded.options) == (6, SIZE, made.options)


def one_sentence(error: pytest.ExceptionInfo[ArtifactError], name: str) -> None:
    text = str(error.value)
    assert name in text
    assert "\n" not in text
    assert "weights_only" not in text  # torch's advice to load the file unsafely is not ours
    assert len(text) < 400


def test_missing_model_is_one_sentence(tmp_path):
    with pytest.raises(ArtifactError, match="missing") as error:
        load_model(tmp_path / "model.pt")
    one_sentence(error, "model.pt")


@pytest.mark.slow_repeats
@pytest.mark.parametrize("share", [0.0, 0.01, 0.5, 0.99])
def test_truncated_model_is_refused(tmp_path, share):
    path = tmp_path / "model.pt"
    save_model(path, model(6))
    data = path.read_bytes()
    path.write_bytes(data[: int(share * len(data))])
    with pytest.raises(ArtifactError) as error:
        load_model(path)
    one_sentence(error, "model.pt")


@pytest.mark.parametrize(
    "content",
    [
        {"weights": torch.zeros(3)},
        [1, 2],
        {"schema_version": 2, "frames": 6},
        {
            "schema_version": 1,
            "frames": 6,
            "frame_size": [32, 48],
            "options": {"blocks": 3, "hidden": 256},
            "state": {},
        },
        {
            "schema_version": 1,
            "frames": 6,
            "frame_size": [32, 48],
            "options": options().model_dump(),
            "state": {"camera": torch.zeros(6, 2, 3)},
        },
    ],
    ids=["foreign", "list", "newer", "unknown option", "missing weights"],
)
def test_foreign_model_is_refused(tmp_path, content):
    path = tmp_path / "model.pt"
    torch.save(content, path)
    with pytest.raises(ArtifactError) as error:
        load_model(path)
    one_sentence(error, "model.pt")


class Hostile:
    def __reduce__(self):
        return (print, ("ran",))


def test_hostile_model_is_refused_before_it_runs(tmp_path, capsys):
    path = tmp_path / "model.pt"
    torch.save({"schema_version": Hostile()}, path)
    with pytest.raises(ArtifactError) as error:
        load_model(path)
    one_sentence(error, "model.pt")
    assert "ran" not in capsys.readouterr().out


def test_a_flipped_bit_in_the_weights_is_noticed(tmp_path):
    made = model(6, wild=1.0)
    path = tmp_path / "model.pt"
    save_model(path, made)
    data = bytearray(path.read_bytes())
    at = data.index(made.depth.map.detach().numpy().tobytes()[:64])  # inside the stored depth maps
    data[at + 10] ^= 4
    path.write_bytes(bytes(data))
    with pytest.raises(ArtifactError):
        load_model(path)


def test_a_video_of_two_frames_and_two_pixels_works():
    made = PlanesModel(2, (2, 2), options(), 0)
    xy = torch.tensor([[0.0, 0.0], [1.0, 1.0]])
    moved = made.transport(xy, torch.tensor([0, 1]), torch.tensor([1, 0]))
    assert moved.xy.isfinite().all()
