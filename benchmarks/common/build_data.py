"""Build the clips of the benchmarks and tests from public data sets, in FOLDER/data.

    python benchmarks/common/build_data.py [FOLDER]    # default: $EVERYPOINT_SHARED, or else the cache
    python benchmarks/common/build_data.py [FOLDER] --robots [NAME ...]    # only these, without any data set

It fetches the assets tapvid-davis, davis-2017-480p, badja-joints, sleap-flies and sleap-flies-labels, which take
several GB in the cache. `everypoint assets list` shows their licences; DAVIS also names CC BY-NC 4.0 as its terms.

    tapvid_davis32_dev.pkl   the first 32 frames of the 8 tuning clips at 256x256, with TAP-Vid's points
    davis480/                the same frames at 480p, with masks
    davis480_full/           these clips in full length, with points and BADJA's joints
    davis480_more/           the first 32 frames of the 8 held-out clips, with points
    davis480_more_full/      four of these in full length, with the points of their first and last frames
    davis480_masks/          the masks of the 12 whole clips
    badja/                   the joints of seven animals, and the frames that davis480_full/ lacks
    footage/                 SLEAP's two flies, with their body parts
    whole/                   TAP-Vid's points in all frames of four clips, and the frames of judo
    robots/                  eight simulated robots with exact tracks

The robots' simulators are installed into a temporary environment. They need OSMesa (Debian's libosmesa6), unless
MUJOCO_GL names another renderer. --robots continues after the last finished clip.

**The downloads have never run against the publishers' servers**, only on test doubles with the layout of their files.
They have no known hash. The figures of RESULTS.md come from an earlier copy of the data, and may differ slightly:

* That copy's frames are JPEG files of quality 75 to 82. Here they are DAVIS's own files.
* Its masks of single subjects were not compared with the union of DAVIS 2017's objects, which is used here.
* It knows the occlusion of some points between frame 31 and the last one.
* Many of its labels in whole/ were read from the videos of TAPIR's project page.
* SLEAP has published two versions of the flies' labels, and it is not known which one that copy has.

It cannot rebuild geometry/: our frames of TUM RGB-D came from compressed videos whose times had to be recovered, and
Replica, KITTI and Sintel have no asset. It also leaves out balls/, domains/, long/, look/ and robots_real/, and the
folders vectors/ and promises/ beside data/. Tests that need one of these skip themselves.
"""

import argparse
import json
import logging
import os
import pickle  # noqa: TID251 - only to write TAP-Vid's own format
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Iterable
from pathlib import Path

import cv2
import numpy as np
import sleap_io
from PIL import Image

from benchmarks.common import robots
from benchmarks.common.davis import ANIMALS, ANNOTATED, FURTHER, HELD_OUT, TUNING, WHOLE_CLIPS
from benchmarks.common.runs import ROOT, SHARED
from everypoint.base.artifacts import atomic
from everypoint.data.assets.datasets import dataset_path
from everypoint.data.assets.fetch import fetch
from everypoint.data.video.paths import image_files
from everypoint.data.video.sources.badja import FOLDER, LABELLED
from everypoint.data.video.sources.tapvid import Item, load_item
from everypoint.errors import EverypointError, InputError
from everypoint.evaluate.tapvid import SCORED_SIZE

SEPARATE_OBJECTS = ("gold-fish", "india")  # the masks of all other clips join their objects, such as horse and rider
BADJA_SIDES = (1920, 1080)  # (W, H) of the frames in which its joints were labelled


def build(data: Path) -> None:
    """Fetch the data sets, and build the new folder ``data``. It gets its name only when it is complete."""
    if data.exists():
        raise InputError(f"{data} exists already", cure="name another folder, or delete this one first")
    joints, flies, fly_labels = (fetch(name) for name in ("badja-joints", "sleap-flies", "sleap-flies-labels"))
    tapvid, davis = dataset_path("tapvid-davis"), dataset_path("davis-2017-480p")
    data.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".building-", dir=data.parent) as temporary:
        write_all(Path(temporary) / "data", tapvid, davis, joints, flies, fly_labels)
        (Path(temporary) / "data").rename(data)


def write_all(data: Path, tapvid: Path, davis: Path, joints: Path, flies: Path, fly_labels: Path) -> None:
    """Write all clips from TAP-Vid's pickle, DAVIS's folder of videos, BADJA's archive and SLEAP's two files."""
    write_flies(data / "footage", flies, fly_labels)
    write_tuning_clips(data, tapvid, davis)
    write_held_out_clips(data, tapvid, davis)
    write_whole_clips(data, tapvid, davis)
    write_masks(data, davis)
    write_badja(data, joints, davis)


def write_tuning_clips(data: Path, tapvid: Path, davis: Path) -> None:
    """Write davis480/ and davis480_full/ without masks and joints, and the small pickle."""
    small = {}
    for name in TUNING:
        item, frames = annotated_clip(name, tapvid, davis)
        copy_files(frames[:ANNOTATED], data / "davis480" / name / "color")
        copy_files(frames, data / "davis480_full" / name / "color")
        atomic.save_npz(data / "davis480_full" / f"{name}.truth.npz", **scored_truth(item), size=sides_of(frames[0]))
        video = [small_jpeg(item.video[t]) for t in range(ANNOTATED)]
        small[name] = {"video": video, **first_annotations(item)}
    atomic.write_bytes(data / "tapvid_davis32_dev.pkl", pickle.dumps(small, protocol=4))


def write_held_out_clips(data: Path, tapvid: Path, davis: Path) -> None:
    """Write davis480_more/ and davis480_more_full/."""
    for name in FURTHER:
        item, frames = annotated_clip(name, tapvid, davis)
        copy_files(frames[:ANNOTATED], data / "davis480_more" / name / "color")
        atomic.save_npz(data / "davis480_more" / f"{name}.annotations.npz", **first_annotations(item))
        if name in HELD_OUT:
            copy_files(frames, data / "davis480_more_full" / name / "color")
            xy = np.float32(item.points[~item.occluded[:, [0, -1]].any(1)] * sides_of(frames[0]))
            atomic.save_npz(data / "davis480_more_full" / f"{name}.ends.npz", first=xy[:, 0], last=xy[:, -1])


def write_whole_clips(data: Path, tapvid: Path, davis: Path) -> None:
    """Write whole/, with the frames that no other folder has."""
    for name in WHOLE_CLIPS:
        item, frames = annotated_clip(name, tapvid, davis)
        atomic.save_npz(data / "whole" / f"{name}.annotations.npz", points=item.points, occluded=item.occluded)
        if name not in TUNING + HELD_OUT:
            copy_files(frames, data / "whole" / name / "color")


def render_robots(folder: Path, names: Iterable[str]) -> None:
    """Render those of the robots' clips that ``folder`` lacks."""
    missing = [name for name in names if not (folder / f"{name}.annotations.npz").exists()]
    if not missing:
        return
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".building-", dir=folder) as temporary:
        render = [install_simulators(Path(temporary, "venv")), "-m", "benchmarks.common.robots.render", temporary]
        for name in missing:
            print(f"Rendering {name}", flush=True)
            subprocess.run([*render, name], cwd=ROOT, env={"MUJOCO_GL": "osmesa", **os.environ}, check=True)
            for file in (f"{name}.mp4", f"{name}.annotations.npz"):  # the labels come last, and mark a finished clip
                Path(temporary, file).replace(folder / file)


def install_simulators(environment: Path) -> Path:
    """Create an environment with robosuite and Meta-World, and return its Python."""
    uv, requirements = [sys.executable, "-m", "uv", "-q"], Path(robots.__file__).with_name("requirements.txt")
    subprocess.run([*uv, "venv", "--python", sys.executable, environment], check=True)
    subprocess.run([*uv, "pip", "install", "--python", environment, "--no-deps", "-r", requirements], check=True)
    return environment / "bin" / "python"


def annotated_clip(name: str, tapvid: Path, davis: Path) -> tuple[Item, list[Path]]:
    """A clip's entry in TAP-Vid's pickle, and DAVIS's files of the same frames."""
    item, frames = load_item(tapvid, name), image_files(davis / name / "color")
    if len(frames) != len(item.video):
        raise InputError(f"{name} has {len(item.video)} frames in TAP-Vid, but {len(frames)} in DAVIS")
    return item, frames


def first_annotations(item: Item) -> dict[str, np.ndarray]:
    """The points and their occlusion in the frames of the short clips."""
    return {"points": item.points[:, :ANNOTATED], "occluded": item.occluded[:, :ANNOTATED]}


def scored_truth(item: Item) -> dict[str, np.ndarray]:
    """All labels of the first ``ANNOTATED`` frames; in the last frame, only points that are visible in frame 0."""
    known = np.zeros_like(item.occluded)
    known[:, :ANNOTATED], known[:, -1] = True, ~item.occluded[:, 0]
    visible = known & ~item.occluded
    points = np.where(visible[..., None], item.points, 0)
    return {"points": points, "occluded": ~visible, "known_position": visible, "known_occlusion": known}


def small_jpeg(frame: np.ndarray) -> bytes:
    """An RGB frame as a JPEG file of the size at which TAP-Vid scores."""
    small = cv2.resize(frame, SCORED_SIZE[::-1], interpolation=cv2.INTER_AREA)
    return cv2.imencode(".jpg", small[..., ::-1], [cv2.IMWRITE_JPEG_QUALITY, 95])[1].tobytes()


def write_masks(data: Path, davis: Path) -> None:
    """Write davis480_masks/, and the masks of davis480/."""
    for name in TUNING + HELD_OUT:
        masks, target = image_files(davis / name / "mask"), data / "davis480_masks" / name
        if name in SEPARATE_OBJECTS:
            copy_files(masks, target)
            continue
        target.mkdir(parents=True)
        for path in masks:
            Image.fromarray(foreground(path) * np.uint8(255)).save(target / path.name)
        if name in TUNING:
            copy_files(image_files(target)[:ANNOTATED], data / "davis480" / name / "mask")


def write_badja(data: Path, archive: Path, davis: Path) -> None:
    """Write badja/, and the joints of davis480_full/.

    :func:`everypoint.data.video.sources.badja.read_joints` cannot be used, because it needs DAVIS at full resolution.
    """
    for name in ANIMALS:
        with zipfile.ZipFile(archive) as opened:
            (root,) = zipfile.Path(opened).iterdir()  # GitHub names the archive's one folder after the commit
            text = (root / FOLDER / f"{name}.json").read_bytes()
        frames = image_files(davis / name / "color")
        sides, (xy, visible, labelled) = sides_of(frames[0]), joints_in_all_frames(json.loads(text), len(frames))
        atomic.write_bytes(data / "badja" / f"{name}.json", text)
        atomic.save_npz(
            data / "badja" / f"{name}.joints.npz",
            xy=np.float32(xy[:, LABELLED] * sides / BADJA_SIDES),  # unshifted, as in the copy behind RESULTS.md
            visible=visible[:, LABELLED],
            first=min(labelled),
            last=max(labelled),
            area_share=[foreground(path).mean() for path in image_files(davis / name / "mask")],
            size=sides,
        )
        if name in TUNING:
            raster = np.where(visible[..., None], (xy + 0.5) * sides / BADJA_SIDES, np.nan)
            atomic.save_npz(data / "davis480_full" / f"{name}.joints.npz", xy=np.float32(raster[:, visible.any(0)]))
        else:
            copy_files(frames[: max(labelled) + 1], data / "badja" / name / "color")


def joints_in_all_frames(rows: list[dict], count: int) -> tuple[np.ndarray, np.ndarray, list[int]]:
    """The positions [T, 37, 2] (NaN without a label), visibility [T, 37] and labelled frames of a file of BADJA."""
    labelled = [int(Path(row["image_path"]).stem) for row in rows]
    xy = np.full((count, len(rows[0]["joints"]), 2), np.nan)
    visible = np.zeros(xy.shape[:2], bool)
    xy[labelled] = np.flip([row["joints"] for row in rows], -1)  # the file has (y, x)
    visible[labelled] = [row["visibility"] for row in rows]
    return xy, visible, labelled


def write_flies(folder: Path, video: Path, labels: Path) -> None:
    """Write the video, SLEAP's file, and its positions as raster points [T, N, 2]."""
    project = sleap_io.load_slp(str(labels), open_videos=False)
    names = [f"fly{n}/{node}" for n in range(len(project.tracks)) for node in project.skeleton.node_names]
    xy = project.numpy().reshape(-1, len(names), 2) + 0.5
    atomic.save_npz(folder / "flies.truth.npz", xy=np.float32(xy), names=names)
    shutil.copyfile(video, folder / "flies.mp4")
    shutil.copyfile(labels, folder / "flies.slp")


def foreground(mask: Path) -> np.ndarray:
    """Where a mask of DAVIS shows any object, bool [H, W]."""
    with Image.open(mask) as image:
        return np.asarray(image) > 0


def sides_of(frame: Path) -> np.ndarray:
    """An image's (W, H)."""
    with Image.open(frame) as image:
        return np.array(image.size)


def copy_files(files: Iterable[Path], folder: Path) -> None:
    """Copy files into a new folder."""
    folder.mkdir(parents=True)
    for path in files:
        shutil.copyfile(path, folder / path.name)


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", nargs="?", type=Path, default=SHARED, metavar="FOLDER")
    parser.add_argument("--robots", nargs="*", choices=robots.NAMES, metavar="NAME", help=", ".join(robots.NAMES))
    given = parser.parse_args()
    folder = given.folder.resolve()
    logging.basicConfig(format="%(message)s")
    logging.getLogger("everypoint.data.assets").setLevel(logging.INFO)  # licences and progress
    try:
        if given.robots is None:
            build(folder / "data")
        render_robots(folder / "data" / "robots", given.robots or robots.NAMES)
    except subprocess.CalledProcessError:
        sys.exit("The robots could not be rendered; see the error above. Continue with --robots.")
    except EverypointError as error:
        sys.exit(str(error))
    print(f"Built {folder / 'data'}. Benchmarks and tests find it with EVERYPOINT_SHARED={folder}")


if __name__ == "__main__":
    main()
