"""Containers give the frames that were stored in them, and nothing outside them."""

import json
import tarfile

import cv2
import h5py
import numpy as np
import pytest

import everypoint
from everypoint.config.load import parse_config
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.errors import InputError
from everypoint.pipeline.plan.lists.selection import select
from everypoint.pipeline.plan.make import make_plan
from tests.shared import shared
from tests.unit.data.video import containers
from tests.unit.data.video.clips import encode, pattern

EPISODES = [{"top": pattern(5 + n, seed=n), "wrist": pattern(5 + n, seed=9 + n)} for n in range(3)]
TOP = [{"top": episode["top"]} for episode in EPISODES]


def frames_of(clip, **options):
    return everypoint.open_clip(clip, "draft", **options).frames


@pytest.mark.slow
@pytest.mark.parametrize("write", containers.WRITERS)
def test_a_run_reads_one_clip_per_episode_and_camera(tmp_path, write):
    write(tmp_path / "day1", EPISODES)
    videos = make_plan({"videos": str(tmp_path), "frames": {"start": 1, "stride": 2}}, "x").videos
    found = []
    for name, entry in videos.entries.items():
        episode, camera = entry.listing.columns["episode"], entry.listing.columns["camera"].split(".")[-1]
        frames, meta = read_frames(entry, videos.frames_of(name))
        assert np.array_equal(frames, EPISODES[episode][camera][1::2])
        assert (meta.fps, videos.size(name).frames) == (25 if write is containers.aloha else 10, len(frames))
        found.append((episode, camera))
    assert found == [(episode, camera) for episode in range(3) for camera in ("top", "wrist")]


@pytest.mark.slow
def test_real_clips_give_the_tracks_of_their_arrays(tmp_path):
    paths = [shared(f"data/robots/{name}.mp4") for name in ("hammer-0", "wrist-0")]
    arrays = [frames_of(path, max_frames=8, resize=(128, 128)) for path in paths]
    options = {"preset": "chain", "random": 30, "moving": 0.5}
    for write in containers.WRITERS:
        clips = everypoint.list_clips(write(tmp_path / write.__name__, [{"top": frames} for frames in arrays]))
        for clip, frames in zip(clips, arrays, strict=True):
            assert np.array_equal(everypoint.track(clip, **options).xy, everypoint.track(frames, **options).xy)


@pytest.mark.parametrize(
    "write", [containers.lerobot_v3, containers.lerobot_images, containers.libero, containers.webdataset]
)
def test_an_appended_episode_changes_no_other(tmp_path, write):
    def identities(episode):
        videos = make_plan({"videos": str(write(tmp_path / "robot", [episode]))}, "x", tmp_path / "cache").videos
        return {name: videos.source_content(name) for name in videos.entries}

    before, after = identities(TOP[0]), identities({"top": TOP[0]["top"][::-1]})
    assert before.items() < after.items()
    assert len(set(after.values())) == 2


def test_cameras_flips_and_colours(tmp_path, caplog):
    path, frames = containers.libero(tmp_path, EPISODES[:1] * 11), EPISODES[0]["wrist"]
    assert [clip.columns["episode"] for clip in everypoint.list_clips(path, cameras=["top"])] == list(range(11))
    assert "upside down" in caplog.text
    for options, axes in ({"flip": "vertical"}, 1), ({"flip": "both", "colours": "bgr"}, (1, 2, 3)):
        assert np.array_equal(
            frames_of(everypoint.list_clips(path, cameras=["wr*"], **options)[0]), np.flip(frames, axes)
        )
    with pytest.raises(InputError, match="did you mean 'wrist'"):
        everypoint.list_clips(path, cameras=["wirst"])


def test_the_jpegs_of_aloha(tmp_path):
    red = np.full((2, 16, 16, 3), (200, 0, 0), np.uint8)
    containers.aloha(tmp_path, [{"cam_high": red}], lambda frame: cv2.imencode(".jpg", frame)[1].tobytes())
    np.testing.assert_allclose(frames_of(*everypoint.list_clips(tmp_path, colours="bgr")), red, atol=2)  # lossy


def test_depth_is_left_out_and_paths_stay_inside(tmp_path):
    file = containers.lerobot_v3(tmp_path, TOP[:1]) / "meta/info.json"
    info = json.loads(file.read_text())
    for template in ("../{video_key}.mp4", str(tmp_path.parent / "a.mp4"), "a\\..\\..\\b.mp4"):
        file.write_text(json.dumps(info | {"video_path": template}))
        with pytest.raises(InputError, match="leads out"):
            everypoint.list_clips(tmp_path)
    info["features"][containers.PREFIX + "top"]["info"] = {"video.is_depth_map": True}
    file.write_text(json.dumps(info))
    with pytest.raises(InputError, match="no colour camera"):
        everypoint.list_clips(tmp_path)


def test_links_may_lead_only_into_the_cache_around_a_data_set(tmp_path):
    root = containers.lerobot_v2(tmp_path / "datasets--a--b/snapshots/0123", TOP)
    for video, place in zip(sorted(root.rglob("*.mp4")), ("datasets--a--b/blobs/a", "blobs/0f/b", "private/c.mp4")):
        (tmp_path / place).parent.mkdir(parents=True)
        video.symlink_to(video.rename(tmp_path / place))
    *cached, outside = everypoint.list_clips(root)
    assert [len(frames_of(clip)) for clip in cached] == [5, 6]
    with pytest.raises(InputError, match="outside its data set"):
        frames_of(outside)


def test_hdf5_reads_no_other_file_and_no_huge_frames(tmp_path):
    other, shape = str(containers.libero(tmp_path, TOP[:1])), TOP[0]["top"].shape
    with h5py.File(tmp_path / "links.hdf5", "w") as file:
        file["data/demo_1"] = h5py.ExternalLink(other, "data/demo_0")
        cameras = file.create_group("data/demo_0/obs")
        cameras["soft"] = h5py.SoftLink("/data/demo_1/obs/top")
        cameras.create_dataset("raw", shape, np.uint8, external=other)
        layout = h5py.VirtualLayout(shape, np.uint8)
        layout[:] = h5py.VirtualSource(other, "data/demo_0/obs/top", shape)
        cameras.create_virtual_dataset("virtual", layout)
        cameras.create_dataset("huge", (2, 10**5, 10**5, 3), np.uint8, chunks=True)
    clips = everypoint.list_clips(tmp_path / "links.hdf5")
    assert len(clips) == 5
    for clip in clips:
        with pytest.raises(InputError, match="the limit is" if "huge" in clip.name else "another file"):
            frames_of(clip)


def test_damage_and_links_in_a_tar_file_spare_its_other_clips(tmp_path):
    with tarfile.open(containers.webdataset(tmp_path, TOP[:1]), "a") as archive:
        link = tarfile.TarInfo("link.mp4")
        link.type, link.linkname = tarfile.SYMTYPE, ".a.mp4"
        archive.addfile(link)
    data = (path := containers.webdataset(tmp_path, TOP[1:2])).read_bytes()
    path.write_bytes(data[: data.index(b"0001.top.mp4") + 1000])
    (tmp_path / "00001.tar").write_text("no archive")
    first, *others = everypoint.list_clips(tmp_path)
    assert np.array_equal(frames_of(first), TOP[0]["top"])
    assert [clip.name for clip in others] == ["00000-0001.top", "00000-rest", "00001"]
    for clip in others:
        with pytest.raises(InputError, match="incomplete|cannot be read"):
            frames_of(clip)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("file", ["a.zarr/.zgroup", "buffer/zarr.json", "1.0.0/bridge-train.tfrecord-00000-of-01024"])
def test_other_containers_get_advice(tmp_path, file):
    (path := tmp_path / file).parent.mkdir()
    path.touch()
    for named in (tmp_path, path.parent):
        with pytest.raises(InputError, match="(zarr|RLDS) is not read; convert"):
            everypoint.list_clips(named)


def test_earlier_runs_keep_their_clips_and_names(tmp_path):
    containers.webdataset(tmp_path / "videos", TOP[:1])
    encode(tmp_path / "videos/a.mkv", pattern(2))
    assert [clip.name for clip in everypoint.list_clips(tmp_path / "videos")] == ["a"]
    root = containers.lerobot_v2(tmp_path / "robot", TOP[:1])
    (clip,) = select(parse_config({"videos": str(root)}), {"former": str(next(root.rglob("*.mp4")))})
    assert (clip.name, clip.is_part) == ("former", False)


@pytest.mark.slow
def test_ranges_count_within_an_episode(tmp_path):
    containers.lerobot_v3(tmp_path / "robot", TOP)
    (tmp_path / "list.csv").write_text("path,episode,start,end\nrobot,1,2,5\nrobot,1,,\nrobot,1,2,9\nrobot,7,,\n")
    part, whole, *wrong = everypoint.list_clips(tmp_path / "list.csv")
    assert np.array_equal(frames_of(part), TOP[1]["top"][2:5])
    assert np.array_equal(frames_of(whole, start_time=0.3), TOP[1]["top"][3:])
    for clip, cause in zip(wrong, ("within the 6 frames", "has no episode 7"), strict=True):
        with pytest.raises(InputError, match=cause):
            read_frames(clip.entry, FramesOptions())


def test_a_damaged_header_does_not_end_a_tar_file_silently(tmp_path):
    path = containers.webdataset(tmp_path, TOP[:2])
    path.write_bytes(path.read_bytes().replace(b"0001.top.mp4", b"0001.tup.mp4"))
    assert [clip.name for clip in everypoint.list_clips(path)] == ["00000-0000.top", "00000-rest"]


def test_linked_observations_fail_their_episode(tmp_path):
    with h5py.File(path := containers.libero(tmp_path, TOP[:1]), "a") as file:
        file["data/demo_1/obs"] = h5py.SoftLink("/data/demo_0/obs")
    _, linked = everypoint.list_clips(path)
    with pytest.raises(InputError, match="another file"):
        frames_of(linked)


@pytest.mark.slow
def test_a_padded_episode_and_times_within_its_listed_range(tmp_path):
    containers.lerobot_v3(tmp_path / "robot", TOP)
    (tmp_path / "list.csv").write_text("path,episode,start,end\nrobot,000002,2,7\n")
    (clip,) = everypoint.list_clips(tmp_path / "list.csv")
    assert np.array_equal(frames_of(clip, start_time=0.1, end_time=0.4), TOP[2]["top"][3:6])


def test_an_episode_keeps_its_name_when_its_namesake_is_removed(tmp_path):
    paths = [str(containers.aloha(tmp_path / folder, TOP[:1]) / "episode_0.hdf5") for folder in "ab"]
    known = {clip.name: str(clip.path) for clip in select(parse_config({"videos": paths}), {})}
    (clip,) = select(parse_config({"videos": paths[:1]}), known)
    assert known[clip.name] == paths[0]
