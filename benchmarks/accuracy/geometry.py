"""Cameras, depth and points at rest against the truth. Needs the shared data.

    python benchmarks/accuracy/geometry.py paths [--colmap]  # seven clips with true cameras; --colmap needs pycolmap
    python benchmarks/accuracy/geometry.py depth             # room and bandage, without and with ZoeDepth NK
    python benchmarks/accuracy/geometry.py tracks            # AJ of quick without and with geometry
    python benchmarks/accuracy/geometry.py davis PICTURE     # the verdicts on twelve whole clips, and their paths
    python benchmarks/accuracy/geometry.py prior             # AJ of cadex-fast without and with depth from parallax
    python benchmarks/accuracy/geometry.py length            # the time of ten times the frames

The error of a path is the RMS distance of the camera's positions after a similarity transform. Times are processor
times on one thread. Options were chosen with all seven clips and those of DAVIS in view.
"""

import argparse
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import cv2
import numpy as np
from scipy.stats import spearmanr

import everypoint
from benchmarks.common import cases
from benchmarks.common.davis import FURTHER, HELD_OUT, TUNING, folder_of
from benchmarks.common.runs import SHARED, markdown, provenance
from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.cameras import solve_cameras
from everypoint.applications.reconstruction.result import Geometry
from everypoint.data.video.paths import image_files
from everypoint.geometry import length, resize_nearest

DATA = SHARED / "data" / "geometry"
CLIPS = "room", "sitting", "kitti", "halfsphere", "walking", "standing", "bandage"
ZOEDEPTH = {"kind": "zoedepth", "weights": "zoedepth-nyu-kitti"}
SIFT_FEATURES = 2000
COLMAP_OVERLAP = 4  # each frame is matched with those 1, 2, 4 and 8 frames later
COLMAP_VIDEO = {"ba_global_frames_ratio": 1.4, "ba_global_points_ratio": 1.4, "mapper": {"init_min_tri_angle": 8.0}}
JPEG_QUALITY = 70  # of the frames that are compressed again

Table = Iterator[list[str]]  # the header, and then the rows


def opened(name: str) -> tuple[everypoint.Clip, dict[str, np.ndarray]]:
    """A clip and its truth."""
    return everypoint.open_clip(DATA / name / "color", "draft"), dict(np.load(DATA / f"{name}.truth.npz"))


def cameras_of(clip: everypoint.Clip) -> Geometry:
    """The geometry without its depth, which takes as long again."""
    return solve_cameras(clip.frames, clip.meta, Camera.assumed(clip.meta, None, None), None, calibrated=False)


def path_error(found: np.ndarray, true: np.ndarray) -> str:
    """The error in mm of the positions [T, 3] that are not NaN, by Umeyama's alignment."""
    solved = np.isfinite(found[:, 0])
    if solved.sum() < 3 or not np.ptp(found[solved], axis=0).any():
        return "no path"
    a, b = (of[solved] - of[solved].mean(0) for of in (found, true))
    left, values, right = np.linalg.svd(b.T @ a)
    signs = np.array([1, 1, np.linalg.det(left @ right)])
    aligned = values @ signs / (a**2).sum() * a @ (left * signs @ right).T
    error = 1000 * np.sqrt(((aligned - b) ** 2).sum(1).mean())
    return f"{error:.1f}" + ("" if solved.all() else f" ({solved.sum()} of {len(solved)} frames)")


def scored(geometry: Geometry, truth: dict[str, np.ndarray]) -> list[str]:
    """The verdicts, and the errors of the longest shot's path and focal length."""
    shot = max(geometry.shots, key=lambda shot: shot.stop - shot.start)
    positions = np.full((len(geometry.depth), 3), np.nan)
    positions[shot.frames] = geometry.camera_to_world[shot.frames, :3, 3]
    focal = f"{100 * (shot.camera.focal[0] / truth['K'][0, 0] - 1):+.1f}" if shot.focal_known else "unknown"
    verdicts = ", ".join(shot.verdict for shot in geometry.shots)
    return [verdicts, path_error(positions, truth["camera_to_world"][:, :3, 3]), focal]


def colmap_positions(images: Path) -> np.ndarray:
    """The positions [T, 3] in COLMAP's largest model: one camera, sequential matching, its options for video."""
    import pycolmap

    pycolmap.logging.minloglevel = 2
    names = [path.name for path in image_files(images)]
    with tempfile.TemporaryDirectory() as folder:
        database, features = (
            Path(folder) / "database.db",
            {"num_threads": 1, "sift": {"max_num_features": SIFT_FEATURES}},
        )
        reader = {"camera_model": "SIMPLE_PINHOLE"}
        pycolmap.extract_features(database, images, [], pycolmap.CameraMode.SINGLE, reader, features)
        pycolmap.match_sequential(database, {"num_threads": 1}, {"overlap": COLMAP_OVERLAP})
        models = pycolmap.incremental_mapping(database, images, folder, {"num_threads": 1} | COLMAP_VIDEO).values()
    positions = np.full((len(names), 3), np.nan)
    for model in sorted(models, key=lambda model: model.num_reg_images())[-1:]:
        for image in map(model.image, model.reg_image_ids()):
            positions[names.index(image.name)] = image.projection_center()
    return positions


def compressed(frame: np.ndarray) -> np.ndarray:
    """A frame after one more JPEG compression."""
    return cv2.imdecode(cv2.imencode(".jpg", frame, [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY])[1], cv2.IMREAD_COLOR)


def paths(given: argparse.Namespace) -> Table:
    """Each clip as it is and compressed again, and beside COLMAP."""
    ours = ["verdict", "path, mm", "focal length, %", "compressed again", "seconds"]
    yield ["clip", *ours, *["COLMAP's path, mm", "its seconds"] * given.colmap]
    for name in given.clips or CLIPS:
        clip, truth = opened(name)
        again = cameras_of(everypoint.open_clip(np.stack(list(map(compressed, clip.frames))), "draft"))  # also warms up
        began = time.process_time()
        row = [*scored(clip.reconstruct(), truth), "; ".join(scored(again, truth))]
        row.append(f"{time.process_time() - began:.1f}")
        if given.colmap:
            began = time.process_time()
            row.append(path_error(colmap_positions(DATA / name / "color"), truth["camera_to_world"][:, :3, 3]))
            row.append(f"{time.process_time() - began:.1f}")
        yield [name, *row]


def depth(_: argparse.Namespace) -> Table:
    """Means over the frames with true depth. One scale holds for all frames of a clip."""
    yield ["clip", "network", "known, %", "mean relative error, %", "rank correlation"]
    for name, prior in (("room", None), ("room", ZOEDEPTH), ("bandage", ZOEDEPTH)):
        clip, truth = opened(name)
        maps, true = clip.reconstruct(depth=prior).depth[truth["depth_frames"]], truth["depth"].astype(float)
        found = np.stack([resize_nearest(of, true.shape[1:]) for of in maps]).astype(float)
        known = np.isfinite(found) & (true > 0)
        ratios = found[known] / true[known]
        ranks = np.mean([spearmanr(a[some], b[some]).statistic for a, b, some in zip(found, true, known, strict=True)])
        error = np.abs(ratios / np.median(ratios) - 1).mean()
        yield [
            name,
            "ZoeDepth NK" if prior else "none",
            f"{100 * known.mean():.0f}",
            f"{100 * error:.1f}",
            f"{ranks:.2f}",
        ]


def room_case() -> cases.Case:
    """The rendered room with its exact tracks."""
    clip, truth = opened("room")
    return cases.Case(clip.frames, truth["queries"], truth["xy"], truth["visible"])


def average_jaccard(case: cases.Case, tracks: everypoint.Tracks) -> float:
    """In percent."""
    return 100 * case.scores(tracks.xy, tracks.visible)["average_jaccard"]


def tracks(given: argparse.Namespace) -> Table:
    """Each cell has the figure without geometry, and then with it."""
    yield ["clips", "AJ", "median error out of sight, px"]
    sets = {"room": ["room"], "tuning": TUNING, "held-out": FURTHER}
    for title in given.clips or sets:
        scores, errors = [], []
        for name in sets[title]:
            case = room_case() if name == "room" else cases.real(name)
            clip = everypoint.open_clip(case.frames, on_cut="ignore")
            both = [clip.track(case.queries, geometry=geometry) for geometry in (False, True)]
            scores.append([average_jaccard(case, found) for found in both])
            errors = [np.median(length(found.xy - case.xy)[~case.visible]) for found in both if name == "room"]
        yield [title, ", ".join(f"{of:.2f}" for of in np.mean(scores, 0)), ", ".join(f"{of:.1f}" for of in errors)]


def prior(given: argparse.Namespace) -> Table:
    """Clips of DAVIS whose camera moves."""
    yield ["clip", "AJ of cadex-fast", "with depth from parallax"]
    for name in given.clips or ("horsejump-high", "libby", "soapbox"):
        case = cases.real(name)
        with tempfile.TemporaryDirectory() as folder:  # so that both learn from the same long tracks
            models = (
                everypoint.fit(case.frames, "cadex-fast", options={"depth": depth}, folder=folder, on_cut="ignore")
                for depth in (None, {"kind": "parallax"})
            )
            yield [name, *(f"{average_jaccard(case, model.track(case.queries)):.1f}" for model in models)]


def davis(given: argparse.Namespace) -> Table:
    """Also draws each clip's middle frame with its corners at rest in green, and its path from above."""
    from matplotlib import pyplot

    yield ["clip", "verdict"]
    figure, axes = pyplot.subplots(4, 6, figsize=(21, 10), layout="tight")
    for name, (left, right) in zip(TUNING + HELD_OUT, axes.reshape(-1, 2), strict=True):
        clip = everypoint.open_clip(folder_of(name), "draft")
        geometry, t = cameras_of(clip), len(clip.frames) // 2
        rows, path = geometry.tracks.seen_in(t, t + 1), geometry.camera_to_world[:, :3, 3]
        left.imshow(clip.frames[t])
        left.scatter(*geometry.tracks.at(rows, t).T, s=4, c=np.where(geometry.at_rest[rows], "lime", "red"))
        left.set_axis_off()
        right.plot(path[:, 0], path[:, 2], ".-")
        right.axis("equal")
        right.set_title(f"{name}: {', '.join(shot.verdict for shot in geometry.shots)}")
        yield [name, "; ".join(map(str, geometry.shots))]
    figure.savefig(given.picture or "paths.png", dpi=80)


def video_length(_: argparse.Namespace) -> Table:
    """The clip sitting, played forwards and backwards."""
    yield ["frames", "seconds", "verdict", "path, mm", "focal length, %"]
    clip, truth = opened("sitting")
    everypoint.reconstruct(clip.frames[:8])  # loads the compiled loops
    for count in (64, 640):
        order = np.resize([*range(len(clip.frames)), *range(len(clip.frames) - 2, 0, -1)], count)
        began = time.process_time()
        geometry = everypoint.reconstruct(clip.frames[order])
        seconds = time.process_time() - began
        yield [
            str(count),
            f"{seconds:.0f}",
            *scored(geometry, truth | {"camera_to_world": truth["camera_to_world"][order]}),
        ]


def main() -> None:
    """The command line."""
    tables = {"paths": paths, "depth": depth, "tracks": tracks, "prior": prior, "davis": davis, "length": video_length}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("table", choices=tables)
    parser.add_argument("picture", nargs="?")
    parser.add_argument("--clips", nargs="+", metavar="NAME", help="only these rows")
    parser.add_argument("--colmap", action="store_true")
    given = parser.parse_args()
    cv2.setNumThreads(1)
    rows = tables[given.table](given)
    print(provenance(), markdown(next(rows), []), sep="\n\n")
    for row in rows:
        print(f"| {' | '.join(row)} |", flush=True)


if __name__ == "__main__":
    main()
