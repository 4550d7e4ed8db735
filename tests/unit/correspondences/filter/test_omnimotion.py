"""``everypoint convert-omnimotion``: every match of the old folder arrives, for whatever names and kinds of masks."""

import logging
import shutil
from pathlib import Path

import numpy as np
import pytest
import yaml
from PIL import Image

from everypoint.__main__ import main
from everypoint.base.artifacts.matches import CYCLE, LONG_RANGE, OCCLUDED, Matches, load_matches
from everypoint.config.matches import MatchOptions
from everypoint.config.presets import load_preset
from everypoint.config.user import Config
from everypoint.correspondences.filter import preprocessed as omnimotion
from everypoint.correspondences.filter.preprocessed import convert, read_matches
from everypoint.data.video.sources.discover import discover
from everypoint.errors import InputError
from tests.unit.correspondences.filter import omnimotion_folder
from tests.unit.correspondences.filter.omnimotion_folder import FRAMES, SIZE, names_of


@pytest.fixture(autouse=True)
def _even_draw(monkeypatch):
    """Rows then come in the order of the pixels."""
    monkeypatch.setattr(omnimotion, "count_weights", lambda counts: np.ones(len(counts)))


MADE = omnimotion_folder.sequence()
PAIRS = [(i, j) for i in range(FRAMES) for j in range(FRAMES) if i != j]
ALL = MatchOptions(per_pair=10**6)


def flags_of(mask: np.ndarray) -> np.ndarray:
    return (mask[..., 0] > 0) * CYCLE + (mask[..., 1] > 0) * OCCLUDED


def check_all(table: Matches, flags=flags_of) -> None:
    """The table holds exactly the pixels of the masks whose target lies inside, at pixel + flow."""
    assert [tuple(pair) for pair in table.pairs.tolist()] == PAIRS
    for number, pair in enumerate(PAIRS):
        rows = slice(*table.offsets[number : number + 2])
        target, expected = omnimotion_folder.grid() + MADE.flows[pair], flags(MADE.masks[pair])
        expected = expected * ((target >= 0) & (target <= np.array(SIZE[::-1]) - 1)).all(-1)
        x, y = table.xy_i[rows].astype(int).T
        found = np.zeros(SIZE, int)
        np.add.at(found, (y, x), table.flags[rows])
        assert np.array_equal(found, expected)
        assert np.abs(table.xy_j[rows] - target[y, x]).max() <= 1 / 64 + 1e-5
        assert table.valid_count[number] == (expected > 0).sum()


@pytest.fixture(scope="module")
def written(tmp_path_factory) -> Path:
    return omnimotion_folder.write(tmp_path_factory.mktemp("old") / "dog", MADE, names_of())


@pytest.fixture
def place(written, tmp_path) -> Path:
    """A folder of the test's own."""
    return Path(shutil.copytree(written, tmp_path / "dog"))


def mask_of(place: Path, i: int, j: int, part: str = "raft_masks") -> Path:
    return place / part / f"{i:05d}.jpg_{j:05d}.jpg.png"


def save_match(place: Path, rows: list[list[float]], number: int = 0) -> None:
    (place / "match").mkdir(exist_ok=True)
    np.savez(place / "match" / f"match{number:05d}.npz", match=np.array(rows, np.float32))


# --------------------------------------------------------------------------------------------------------- flows


def test_the_fabricated_folder_holds_both_classes():
    masks = np.stack([flags_of(MADE.masks[pair]) for pair in PAIRS])
    assert 0.2 < (masks == CYCLE).mean() < 0.9
    assert (masks == OCCLUDED).mean() > 0.01


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["{:05d}.jpg", "frame {:d} of it.jpg", "IMG_{:d}_a.PNG", "{:02d}.color.bmp"])
def test_every_match_of_the_flows_arrives(tmp_path, pattern):
    check_all(read_matches(omnimotion_folder.write(tmp_path / "color", MADE, names_of(pattern)), ALL))


@pytest.mark.slow
def test_of_a_full_pair_an_even_part_is_drawn(written):
    table, whole = read_matches(written, MatchOptions(per_pair=50)), read_matches(written, ALL)
    assert np.array_equal(np.diff(table.offsets), np.minimum(whole.valid_count, 50))
    assert np.array_equal(table.valid_count, whole.valid_count)


@pytest.mark.slow
@pytest.mark.parametrize(
    "change", [lambda m: m[..., 0], lambda m: m[..., [0, 0, 0]], lambda m: m[..., 0] > 0], ids=["2-D", "RGB", "1 bit"]
)
def test_a_grey_mask_is_cycle(place, change):
    for pair in PAIRS:
        Image.fromarray(change(MADE.masks[pair])).save(mask_of(place, *pair))
    check_all(read_matches(place, ALL), lambda mask: (mask[..., 0] > 0) * CYCLE)


@pytest.mark.slow
@pytest.mark.parametrize(
    "change", [lambda m: m // 255, lambda m: np.ascontiguousarray(m[..., ::-1])], ids=["0 and 1", "BGR"]
)
def test_masks_of_other_scripts_give_the_same_matches(place, change):
    for pair in PAIRS:
        Image.fromarray(change(MADE.masks[pair])).save(mask_of(place, *pair))
    check_all(read_matches(place, ALL))


def test_hidden_files_and_folders_are_not_copied(place, tmp_path, capsys):
    for name in (".ipynb_checkpoints", "old.frames"):
        (place / "color" / name).mkdir()
    for name in ("._00000.jpg", "Thumbs.db"):
        (place / "color" / name).touch()
    assert main(["convert-omnimotion", str(place), str(out := tmp_path / "take #2")]) == 0
    assert sorted(path.name for path in (out / "dog/color").iterdir()) == names_of()
    assert yaml.safe_load(capsys.readouterr().out)["videos"] == str(out)


def half(mask: np.ndarray) -> np.ndarray:
    """A mask as a depth mask of the left half cuts it."""
    return mask * (np.arange(SIZE[1]) < SIZE[1] // 2)[None, :, None].astype(np.uint8)


@pytest.mark.slow
@pytest.mark.parametrize("alone", [False, True])
def test_a_full_mask_cuts_both_classes_and_alone_is_cycle(place, alone):
    (place / "full_mask").mkdir()
    for i, j in PAIRS:
        either = half(MADE.masks[i, j]).max(-1)
        Image.fromarray(either).save(place / "full_mask" / f"{i:05d}_{j:05d}.png")  # named after the stems
    if alone:
        shutil.rmtree(place / "raft_masks")
    check_all(
        read_matches(place, ALL),
        lambda mask: (flags_of(half(mask)) > 0) * CYCLE if alone else flags_of(half(mask)),
    )


@pytest.mark.slow
def test_a_flow_without_a_mask_is_left_out(place, caplog):
    mask_of(place, 2, 4).unlink()
    table = read_matches(place)
    assert [2, 4] not in table.pairs.tolist()
    assert [4, 2] in table.pairs.tolist()
    assert "1 of 30 flows have no mask and are left out" in caplog.messages


# ----------------------------------------------------------------------------------------------------- long range


def test_long_range_matches_count_images_in_plain_order(tmp_path):
    """Images 8, 9, 10, ... are numbered 10, 11, ..., 8, 9. Coordinates are raster; repeated rows count once."""
    place = omnimotion_folder.write(tmp_path / "dog", MADE, [f"{frame + 8}.png" for frame in range(FRAMES)])
    shutil.rmtree(place / "raft_exhaustive")
    save_match(place, [[4, 10.5, 8.5, 0, 20.5, 3.5, 0.75], [0, 20.5, 3.5, 4, 10.5, 8.5, 0.75]])  # 8.png and 10.png
    save_match(place, [[4, 10.5, 8.5, 0, 20.5, 3.5, 0.75], [1, np.nan, 8.5, 0, 20.5, 3.5, 0.75]], 1)
    table = read_matches(place)
    assert table.pairs.tolist() == [[0, 2], [2, 0]]
    assert table.xy_i.tolist() == [[10, 8], [20, 3]]
    assert table.xy_j.tolist() == [[20, 3], [10, 8]]
    assert table.flags.tolist() == [LONG_RANGE] * 2
    assert table.score.tolist() == [0.75] * 2


# ----------------------------------------------------------------------------------------------- what is not right


def no_images(place):
    shutil.rmtree(place / "color")


def no_masks(place):
    shutil.rmtree(place / "raft_masks")


def empty_masks(place):
    for pair in PAIRS:
        Image.fromarray(0 * MADE.masks[pair]).save(mask_of(place, *pair))


def damaged_flow(place):
    (place / "raft_exhaustive/00000.jpg_00001.jpg.npy").write_bytes(b"x")


def small_flow(place):
    np.save(place / "raft_exhaustive/00000.jpg_00001.jpg.npy", np.zeros((3, 4, 2), np.float32))


def small_mask(place):
    Image.fromarray(np.zeros((3, 4), np.uint8)).save(mask_of(place, 0, 1))


def other_frames(place):
    save_match(place, [[0, 1, 1, FRAMES, 2, 2, 1]])


def other_columns(place):
    save_match(place, [[0, 1, 1, 2]])


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (no_images, "has no images in color"),
        (no_masks, "contains no matches"),
        (empty_masks, "their masks select no pixel"),
        (damaged_flow, "00001.jpg.npy cannot be read"),
        (small_flow, r"00001.jpg.npy does not fit the images.*\(3, 4, 2\)"),
        (small_mask, "00001.jpg.png does not fit the images"),
        (other_frames, "names other frames"),
        (other_columns, "match00000.npz does not fit"),
    ],
)
def test_a_broken_folder_is_one_sentence_and_writes_nothing(place, tmp_path, change, says):
    change(place)
    with pytest.raises(InputError, match=says):
        convert(place, tmp_path / "out")
    assert not (tmp_path / "out").exists()


# --------------------------------------------------------------------------------------------------------- command


@pytest.mark.slow
@pytest.mark.parametrize("depth", [False, True])
def test_the_command_writes_a_video_and_prints_a_valid_configuration(place, tmp_path, capsys, caplog, depth):
    if depth:
        (place / "raw_depth/depth").mkdir(parents=True)
        np.savez(place / "raw_depth/depth/00000.npz", depth=np.ones(SIZE))
    before = {path: path.read_bytes() for path in place.rglob("*.*")}
    out = tmp_path / "videos"
    assert main(["convert-omnimotion", str(place), str(out)]) == 0
    assert {path: path.read_bytes() for path in place.rglob("*.*")} == before
    for part in ("color", *["raw_depth/depth"] * depth):
        copied = {path.name: path.read_bytes() for path in (out / "dog" / part).iterdir()}
        assert copied == {path.name: path.read_bytes() for path in (place / part).iterdir()}
    assert len(load_matches(out / "dog.tracks.npz")) > 0
    (entry,) = discover(out)
    assert (entry.name, entry.path) == ("dog", out / "dog/color")
    warnings = [record.message for record in caplog.records if record.levelno >= logging.WARNING]
    assert warnings == []  # the matches belong to the video

    config = Config.model_validate(yaml.safe_load(capsys.readouterr().out))
    (method,) = config.methods
    preset = load_preset(method, config.overrides)
    assert (preset.flow, list(preset.sparse.sources), preset.depth is not None) == (None, ["tracks"], depth)

    assert main(["convert-omnimotion", str(place), str(out)]) == 1
    assert "exists already" in capsys.readouterr().err
