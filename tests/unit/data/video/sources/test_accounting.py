"""All that was written into a container is a clip, a failure or the subject of a notice.

``EVERYPOINT_CONTAINERS=200`` draws so many containers of each kind.
"""

import io
import json
import os
import random
import re
import tarfile

import h5py
import numpy as np
import pandas
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.config.load import parse_config
from everypoint.data.video.sources import notices
from everypoint.errors import InputError
from everypoint.pipeline.plan.lists.selection import select
from everypoint.pipeline.plan.make import make_plan
from tests.unit.data.video import containers
from tests.unit.data.video.clips import encode, pattern

FRAMES = np.asarray(pattern(8))
EPISODES = [{"top": FRAMES[number : 2 * number + 4]} for number in range(3)]
CAMERAS = ("top", "wrist left", "Kamera-ü", "what?", "very_" * 12 + "long")
V3_EPISODES = "meta/episodes/chunk-000/file-000.parquet"


def edit_json(path, **changes):
    path.write_text(json.dumps(json.loads(path.read_text()) | changes))


def edit_table(path, change):
    change(pandas.read_parquet(path)).to_parquet(path)


# Each writer yields what it has written: the episode, the camera, its subject in a notice, the frames that its clip
# must have (None if it cannot have any), and whether the metadata contradict them.


def odd_hdf5(root, chance):
    stem = chance.choice(["lift", "día 2", "put_it_down_" * 7])
    cameras, has_demos = chance.sample(CAMERAS, 2), chance.random() < 0.5
    for number in chance.sample(range(200), 5):
        name = stem if has_demos else f"{stem}_episode_{number}_20260312"
        with h5py.File(root / f"{name}.hdf5", "a") as file:
            episode = file.create_group(f"data/demo_{number}") if has_demos else file
            episode["actions"] = np.zeros((4, 7))
            for camera in cameras:
                frames = FRAMES[: chance.choice([0, 1, 3, 4, 4, 4, 6])]
                right = [frames, frames.transpose(0, 3, 1, 2)]
                wrong = [frames / 255, frames[..., 0], frames[None], frames.astype("i2"), "a.mp4", h5py.SoftLink("/x")]
                is_right = chance.random() < 0.6
                episode[f"{'obs' if has_demos else 'observations/images'}/{camera}"] = chance.choice(
                    right if is_right else wrong
                )
                subject = f"{name}-demo_{number}-{camera}" if has_demos else f"{name}-{camera}"
                yield number, camera, subject, frames if is_right and len(frames) > 1 else None, len(frames) != 4


def odd_parquet(root, chance):
    camera, lengths = chance.choice(CAMERAS), chance.choices([1, 3, 4, 4], k=6)
    containers.lerobot_images(root, [{camera: FRAMES[number // 2 :][:length]} for number, length in enumerate(lengths)])
    steps, (unlisted, lost) = pandas.read_parquet(root / "data"), chance.sample(range(6), 2)
    files = {number: chance.randrange(3) for number in range(6) if number != lost}
    for file in range(3):
        steps[steps.episode_index.map(files) == file].to_parquet(root / f"data/chunk-000/file-{file:03d}.parquet")
    edit_table(root / V3_EPISODES, lambda table: table.assign(length=chance.choice([4, 4.0, "4"])).drop(unlisted))
    for number, length in enumerate(lengths):
        frames = FRAMES[number // 2 :][:length] if length > 1 and number not in (unlisted, lost) else None
        yield number, containers.PREFIX + camera, f"episode {number}", frames, length != 4


def odd_videos(root, chance):
    camera, lengths = chance.choice(CAMERAS), chance.sample([1, 3, 4, 7], 4)
    containers.lerobot_v2(root, [{camera: FRAMES[:length]} for length in lengths])
    listed = chance.choices(range(4), k=5)
    rows = [{"episode_index": number, "length": 4, "tasks": "stir"} for number in listed]
    (root / "meta/episodes.jsonl").write_text("\n".join(map(json.dumps, rows)))
    for number, path in enumerate(sorted(root.rglob("*.mp4"))):
        frames = FRAMES[: min(4, lengths[number])] if lengths[number] > 1 and number in listed else None
        yield number, containers.PREFIX + camera, str(path.relative_to(root)), frames, lengths[number] != 4


def odd_tar(root, chance):
    video = encode(root / ".a.mp4", FRAMES, *containers.EXACT).read_bytes()
    with tarfile.open(root / "0.tar", "w") as archive:
        for number in range(5):
            key, camera = chance.choice(["", "./", "a.b/", "deep/" * 15]) + str(number), chance.choice(CAMERAS)
            kind = chance.choice(["mp4", "MP4", "npy", "link", "empty"])
            name = f"{key}.{camera}.{kind if len(kind) == 3 else 'mp4'}"
            files = {name: video * (len(kind) == 3), f"{key}.meta.json": b'{"episode": %d}' % number}
            for inner, data in files.items():
                item = tarfile.TarInfo(inner)
                item.size, item.type = len(data), tarfile.SYMTYPE if kind == "link" and not data else tarfile.REGTYPE
                archive.addfile(item, io.BytesIO(data))
            yield number, camera, f"0.tar/{name}", FRAMES if kind.lower() == "mp4" else None, False


@pytest.mark.parametrize("seed", range(int(os.environ.get("EVERYPOINT_CONTAINERS", "3"))))
@pytest.mark.parametrize("write", [odd_hdf5, odd_parquet, pytest.param(odd_videos, marks=pytest.mark.slow), odd_tar])
def test_clips_failures_and_notices_add_up(tmp_path, caplog, monkeypatch, write, seed):
    monkeypatch.setattr(notices, "SUBJECTS_SHOWN", 100)
    written = list(write(tmp_path, random.Random(seed)))
    try:
        listed = everypoint.list_clips(tmp_path)
    except InputError:  # it has nothing to track, so the notices must name everything
        listed = []
    assert len({clip.name.casefold() for clip in listed if re.fullmatch(r"[\w.-]{1,64}", clip.name)}) == len(listed)
    clips = {(clip.columns["episode"], clip.columns["camera"]): clip for clip in listed}
    assert len(clips) == len(listed)
    left_out = "\n".join(line for line in caplog.messages if line.startswith("Left out"))
    for number, camera, subject, frames, is_contradicted in written:
        clip = clips.pop((number, camera), None)
        assert len(re.findall(f" {re.escape(subject)}[,.]", left_out)) == (clip is None), subject
        if frames is not None:
            opened = everypoint.open_clip(clip, "draft")
            assert np.array_equal(opened.frames, frames)
            assert any("length" in warning for warning in opened.meta.warnings) == is_contradicted
        elif clip:
            with pytest.raises(InputError):
                everypoint.open_clip(clip, "draft")
    assert not clips


def test_tasks_times_and_rates_as_lerobot_finds_them(tmp_path, caplog):
    root = containers.lerobot_v3(tmp_path / "robot", EPISODES)
    edit_table(root / V3_EPISODES, lambda table: table.drop(columns="tasks"))
    edit_table(root / "data/chunk-000/file-000.parquet", lambda table: table.assign(task_index=table.frame_index // 4))
    pandas.DataFrame({"task_index": [0, 1]}, ["open", "close"]).to_parquet(root / "meta/tasks.parquet")
    (rows := tmp_path / "list.csv").write_text("path,episode_index,start_s,end_s,task\nrobot,1,0.1,0.4,mine\n")
    (clip,) = everypoint.list_clips(rows)
    assert (clip.columns["task"], clip.columns["list_task"]) == ("open\nclose", "mine")
    assert np.array_equal(everypoint.open_clip(clip, "draft").frames, EPISODES[1]["top"][1:4])
    assert not caplog.messages
    edit_json(root / "meta/info.json", fps=20, total_episodes=4)
    with pytest.raises(InputError, match="0.4 s is frame 8, but in file-000.mp4 it is frame 4"):
        everypoint.open_clip(everypoint.list_clips(root)[1], "draft")
    assert re.search("to_timestamp.*lists 3 of 4", caplog.text, re.DOTALL)


def test_a_long_name_keeps_episode_and_camera_unless_it_has_results(tmp_path):
    path = containers.libero(tmp_path, EPISODES[:2]).rename(tmp_path / f"{'pick_up_' * 9}.hdf5")
    keys = {"videos": str(path), "results": str(tmp_path / "results")}
    former = "pick_up_" * 7 + "p-db9e78"  # as release 499157b has named the first clip
    new = [clip.name for clip in everypoint.list_clips(path)]
    assert [name.split("-")[1:3] for name in new] == [["demo_0", "top"], ["demo_1", "top"]]
    for name in (former, new[0]):
        atomic.write_json(tmp_path / "results/sources.json", {name: [str(path), "", str(path)]})
        chosen = [clip.name for clip in select(parse_config(keys), {name: str(path)})]
        assert chosen == list(make_plan(keys, "x").videos.entries) == [name, new[1]]


def test_a_renumbered_episode_is_named(tmp_path, caplog):
    root = containers.lerobot_v2(tmp_path, EPISODES[:1])
    select(parse_config({"videos": str(root)}), {"episode_000001-top": str(next(root.rglob("*.mp4")))})
    assert "episode_000001-top is episode 0" in caplog.text


def test_files_of_mobile_aloha(tmp_path, caplog):
    containers.aloha(tmp_path, [{"top": FRAMES, "wrist": FRAMES}, {"top": FRAMES}])
    with h5py.File(tmp_path / "episode_0.hdf5", "a") as file:
        file.attrs.update(sim=False, compress=True)
    assert everypoint.open_clip(everypoint.list_clips(tmp_path, colours="rgb")[0], "draft").meta.fps == 50
    assert caplog.messages == ["These episodes lack the camera wrist: episode_1."]
    (tmp_path / "episode_1.hdf5").rename(tmp_path / "episode_0_take2.hdf5")
    everypoint.list_clips(tmp_path)
    assert re.search("containers.colours.*same number", caplog.text, re.DOTALL)


@pytest.mark.parametrize(
    ("column", "cell", "sentence"),
    [
        ("clips", '"[[0.5, 1.5], [2, 3]]"', "not read as ranges"),
        ("part", "0:05-0:10", "not read as ranges"),
        ("episodes", "0 1", "choose no clips"),
        ("episode", "", "take all episodes"),
        ("", "x", "without a name"),
        ("narration_timestamp", "00:00:01.0", ""),
        ("day", "2026-03-12", ""),
    ],
)
def test_columns_that_are_not_read_are_named(tmp_path, caplog, column, cell, sentence):
    containers.aloha(tmp_path / "robot", EPISODES[:2])
    (tmp_path / "list.csv").write_text(f"path,start,end,{column}\nrobot,0,3,{cell}\n")
    everypoint.list_clips(tmp_path / "list.csv")
    assert [sentence in line for line in caplog.messages] == [True] * bool(sentence)


@pytest.mark.parametrize("row", ["robot,1,wrist", "robot/episode_1.hdf5,7,top"])
def test_a_row_never_gets_another_episode_or_camera_than_it_names(tmp_path, caplog, row):
    containers.aloha(tmp_path / "robot", [{"top": FRAMES, "wrist": FRAMES}, {"top": FRAMES}])
    (tmp_path / "list.csv").write_text(f"path,episode_index,camera_name\nrobot,0,top\n{row}\n")
    everypoint.list_clips(tmp_path / "list.csv")
    assert re.search("has no (camera wrist|episode 7)", caplog.text)
