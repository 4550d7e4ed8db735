"""Containers with the layouts that their projects' writers give them. An episode is a dict of frames by camera."""

import io
import json
import tarfile

import cv2
import h5py
import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

from tests.unit.data.video.clips import encode, run

FPS = 10
EXACT = ("-c:v", "libx264rgb", "-qp", "0", "-g", "2", "-preset", "ultrafast")
PREFIX = "observation.images."
V2_PATHS = {
    "data_path": "data/chunk-{episode_chunk:03d}/episode_{episode_index:06d}.parquet",
    "video_path": "videos/chunk-{episode_chunk:03d}/{video_key}/episode_{episode_index:06d}.mp4",
}
V3_PATHS = {
    "data_path": "data/chunk-{chunk_index:03d}/file-{file_index:03d}.parquet",
    "video_path": "videos/{video_key}/chunk-{chunk_index:03d}/file-{file_index:03d}.mp4",
}


def _in_folder(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    return path


def _png(frame):
    return cv2.imencode(".png", frame[..., ::-1])[1].tobytes()


def _write_info(root, cameras, version, dtype):
    features = {PREFIX + name: {"dtype": dtype, "shape": frames.shape[1:]} for name, frames in cameras.items()}
    features["action"] = {"dtype": "float32", "shape": [2]}
    info = {"codebase_version": version, "fps": FPS, "chunks_size": 2, "features": features}
    _in_folder(root / "meta/info.json").write_text(json.dumps(info | (V3_PATHS if version == "v3.0" else V2_PATHS)))


def append_video(path, frames, codec=EXACT):
    """As LeRobot does: the first episode is moved into place, and later ones are joined by the concat demuxer."""
    new = encode(path.with_name("new.mp4"), frames, *codec)
    if path.exists():
        (parts := path.with_name("parts")).write_text(f"file '{path.name}'\nfile 'new.mp4'\n")
        run(path.with_name("both.mp4"), "-f", "concat", "-i", str(parts), "-c", "copy").replace(new)
        parts.unlink()
    new.replace(path)


def lerobot_v3(root, episodes, dtype="video"):
    """Append episodes. Further cameras start a file every two episodes, and an action is [episode, frame]."""
    tables = [_in_folder(root / folder / "chunk-000/file-000.parquet") for folder in ("meta/episodes", "data")]
    rows, steps = (pq.read_table(path).to_pylist() if path.exists() else [] for path in tables)
    for number, cameras in enumerate(episodes, len(rows)):
        length = len(next(iter(cameras.values())))
        row = {
            "episode_index": number,
            "tasks": ["stir"],
            "length": length,
            "data/chunk_index": 0,
            "data/file_index": 0,
        }
        own = [{"episode_index": number, "frame_index": t, "action": [float(number), t]} for t in range(length)]
        for place, (name, frames) in enumerate(cameras.items()):
            if dtype == "image":
                own = [step | {PREFIX + name: {"bytes": _png(frame), "path": None}} for step, frame in zip(own, frames)]
                continue
            key, file = f"videos/{PREFIX}{name}", number // 2 if place else 0
            start = sum(other["length"] / FPS for other in rows if other[f"{key}/file_index"] == file)
            about = {
                "chunk_index": 0,
                "file_index": file,
                "from_timestamp": start,
                "to_timestamp": start + length / FPS,
            }
            row |= {f"{key}/{field}": value for field, value in about.items()}
            append_video(_in_folder(root / key / f"chunk-000/file-{file:03d}.mp4"), frames)
        rows, steps = [*rows, row], steps + own
    for path, records in zip(tables, (rows, steps)):
        pq.write_table(pa.Table.from_pylist(records), path, row_group_size=7)
    _write_info(root, episodes[0], "v3.0", dtype)
    return root


def lerobot_images(root, episodes):
    return lerobot_v3(root, episodes, "image")


def lerobot_v2(root, episodes):
    _write_info(root, episodes[0], "v2.1", "video")
    lines = []
    for number, cameras in enumerate(episodes):
        for name, frames in cameras.items():
            path = V2_PATHS["video_path"].format(
                episode_chunk=number // 2, video_key=PREFIX + name, episode_index=number
            )
            encode(_in_folder(root / path), frames, *EXACT)
        lines.append(json.dumps({"episode_index": number, "tasks": ["stir"], "length": len(frames)}) + "\n")
    (root / "meta/episodes.jsonl").write_text("".join(lines))
    return root


def libero(root, episodes):
    """Append episodes, with robomimic's duplicates in next_obs."""
    with h5py.File(path := _in_folder(root / "task.hdf5"), "a") as file:
        data = file.require_group("data")
        data.attrs["env_args"] = json.dumps({"env_kwargs": {"control_freq": FPS}})
        data.attrs["problem_info"] = json.dumps({"language_instruction": "stir"})
        data.attrs["macros_image_convention"] = "opengl"
        for number, cameras in enumerate(episodes, len(data)):
            demo = data.create_group(f"demo_{number}")
            for name, frames in cameras.items():
                demo.create_dataset(f"obs/{name}", data=frames, compression="gzip")
                demo[f"next_obs/{name}"], demo[f"obs/{name}_depth"] = frames, frames[..., :1].astype(np.float32)
            demo["actions"] = demo["obs/joint_states"] = np.zeros((len(frames), 7))
    return path


def aloha(root, episodes, image_file=_png):
    """Compressed, with one padded image file per row."""
    for number, cameras in enumerate(episodes):
        with h5py.File(_in_folder(root / f"episode_{number}.hdf5"), "w") as file:
            for name, frames in cameras.items():
                images = np.array([image_file(frame) + bytes(9) for frame in frames])
                file[f"observations/images/{name}"] = images.view(np.uint8).reshape(len(frames), -1)
    return root


def webdataset(root, episodes):
    """Append samples."""
    with tarfile.open(path := _in_folder(root / "00000.tar"), "a") as archive:
        for number, cameras in enumerate(episodes, sum(name.endswith("txt") for name in archive.getnames())):
            files = {f"{name}.mp4": encode(root / ".a.mp4", one, *EXACT).read_bytes() for name, one in cameras.items()}
            files |= {"txt": b"a caption", "json": json.dumps({"episode": number, "status": "success"}).encode()}
            for suffix, data in files.items():
                item = tarfile.TarInfo(f"{number:04d}.{suffix}")
                item.size = len(data)
                archive.addfile(item, io.BytesIO(data))
    return path


WRITERS = [lerobot_v3, lerobot_images, lerobot_v2, libero, aloha, webdataset]
