"""The labelled clips of the suites: one function per source, and the changes that ``suites.yaml`` can ask for."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path

import cv2
import numpy as np
from PIL import Image

import everypoint
from benchmarks.common import cases, davis, easy_scenes
from benchmarks.common.davis import DATA
from benchmarks.workflow.suites import Clips
from everypoint.base.artifacts import atomic
from everypoint.data.video.decoding.images import read_image
from everypoint.data.video.sources.badja import Joints
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import QueryMode
from everypoint.geometry import scale_raster
from training.simulation.spoiling import compressed

HORSE_SHARE = 0.74  # of a mask that includes the rider; an estimate
SCENE_SIZE, SCENE_FRAMES, SCENE_SEED = (128, 128), 10, 900_000  # a seed that no training uses


@dataclass(frozen=True)
class Labels:
    """The truth of N queries in T frames, in raster pixels. A position that is NaN but not occluded is unknown."""

    size: tuple[int, int]  # (H, W)
    queries: np.ndarray  # [N, 3] (t, x, y)
    xy: np.ndarray  # [T, N, 2]
    occluded: np.ndarray  # bool [T, N]
    mode: QueryMode = "first"
    area: np.ndarray | None = None  # [T], an animal's share of the frame
    names: np.ndarray | None = None  # [N], of body parts

    def arrays(self) -> dict[str, np.ndarray]:
        """The fields that are set, for a file."""
        return {key: np.asarray(value) for key, value in asdict(self).items() if value is not None}

    @classmethod
    def load(cls, path: Path) -> Labels:
        """Read them from the file of a clip, without its frames."""
        with np.load(path) as file:
            fields = {key: file[key] for key in file if key in cls.__dataclass_fields__}
        return cls(**fields | {"size": tuple(fields["size"].tolist()), "mode": str(fields["mode"])})


Video = np.ndarray | Path  # frames uint8 [T, H, W, 3], or a file that the tracker decodes
Clip = tuple[Video, Labels]


def frames_of(video: Video, count: int | None = None) -> np.ndarray:
    """The first frames of a video at their original size."""
    if isinstance(video, np.ndarray):
        return video[:count]
    clip = everypoint.open_clip(video, "draft", max_frames=count, on_cut="ignore")
    return np.array([frame.copy() for frame in clip.tracker.original_frames()])


def _images(folder: Path) -> np.ndarray:
    return np.stack([read_image(path)[..., :3] for path in sorted(folder.glob("*.jpg"))])


def _annotated(video: Video, annotations: dict[str, np.ndarray], mode: QueryMode) -> Clip:
    """A video with the queries that TAP-Vid takes from ``points`` and ``occluded``. ``known`` is optional."""
    size = frames_of(video, 2).shape[1:3]
    known = annotations.get("known", np.ones_like(annotations["occluded"], bool))
    points = np.where(known[..., None], annotations["points"] * size[::-1], np.nan)
    asked = sample_queries(points, known & annotations["occluded"].astype(bool), mode)
    queries = np.column_stack([asked.frames, asked.query_points[:, [2, 1]].clip(0, size[::-1])])
    return video, Labels(size, queries, asked.gt_tracks.swapaxes(0, 1), asked.gt_occluded.T, mode)


def in_folder(folder: str, name: str, mode: QueryMode) -> Clip:
    """A video or a folder of images beside its ``NAME.annotations.npz``."""
    file = DATA / folder / f"{name}.mp4"
    video = file if file.exists() else _images(DATA / folder / name / "color")
    return _annotated(video, atomic.load_npz(DATA / folder / f"{name}.annotations.npz"), mode)


def whole(name: str, mode: QueryMode) -> Clip:
    """A whole clip of TAP-Vid-DAVIS."""
    return _annotated(_images(davis.folder_of(name)), atomic.load_npz(DATA / "whole" / f"{name}.annotations.npz"), mode)


def short(name: str, mode: QueryMode) -> Clip:
    """The first 32 frames of a clip of TAP-Vid-DAVIS."""
    folder, annotations = davis.short_clip(name)
    return _annotated(_images(folder), annotations, mode)


def badja(name: str, _: QueryMode) -> Clip:
    """The labelled range of a clip of BADJA. All joints of its first frame are queries, also occluded ones."""
    known = atomic.load_npz(DATA / "badja" / f"{name}.joints.npz")
    used = slice(int(known["first"]), int(known["last"]) + 1)
    frames, visible = _images(davis.folder_of(name))[used], known["visible"][used]
    size, area = frames.shape[1:3], known["area_share"][used] * (HORSE_SHARE if "horse" in name else 1)
    queries = Joints(known["xy"][used] / size[::-1], visible, area).queries(size)
    xy = np.where(visible[..., None], known["xy"][used], np.nan)
    return frames, Labels(size, queries, xy, np.zeros_like(visible), area=area)


def flies(name: str, _: QueryMode) -> Clip:
    """SLEAP's two flies, with the names of their body parts."""
    video, truth = DATA / "footage" / f"{name}.mp4", atomic.load_npz(DATA / "footage" / f"{name}.truth.npz")
    points = truth["xy"].swapaxes(0, 1) / frames_of(video, 2).shape[2:0:-1]
    _, labels = _annotated(video, {"points": points, "occluded": np.zeros(points.shape[:2], bool)}, "first")
    return video, replace(labels, names=truth["names"])


def scene(name: str, _: QueryMode) -> Clip:
    """A small rendered scene, with queries in all frames."""
    case = cases.rendered(name, SCENE_SIZE, SCENE_FRAMES, SCENE_SEED)
    return case.frames, Labels(SCENE_SIZE, case.queries, case.xy, ~case.visible, "strided")


def probe(name: str, _: QueryMode) -> Clip:
    """A rendered scene that reaches more of a tracker: a fast ball in large frames, or a ``long`` video."""
    case = cases.rendered("parallax", (288, 320) if name == "ball" else (64, 64), 12, SCENE_SEED)
    frames, queries = case.frames, case.queries[::6]
    if name == "ball":
        for t, frame in enumerate(frames):
            cv2.circle(frame, (30 + 22 * t, 60 + t * t), 5, (250, 240, 60), cv2.FILLED)
        queries = np.vstack([queries, (0, 30.5, 60.5)])
    else:  # there and back, while the picture shakes so much that each frame is a key frame
        times = np.abs(np.arange(176) % 22 - 11)[11:]
        frames = np.stack([np.roll(frames[time], 5 * (t % 2), axis=1) for t, time in enumerate(times)])
    shape = len(frames), len(queries)
    return frames, Labels(frames.shape[1:3], queries, np.full((*shape, 2), np.nan), np.zeros(shape, bool))


def easy(number: str, _: QueryMode) -> Clip:
    """A scene with one thing that nothing hides."""
    made = easy_scenes.easy_scene(2, int(number), sorted(davis.CLIPS.glob("*/color/*0.jpg")))
    occluded = np.zeros((len(made.frames), 1), bool)
    return made.frames, Labels(made.frames.shape[1:3], np.array([made.query]), made.truth[:, None], occluded, "strided")


def generated(kind: str, seed: str, mode: QueryMode) -> Clip:
    """A video from a generator of the training. Choose seeds that the training does not use."""
    from training import videos  # which loads the simulator

    video = videos.video_of(f"{kind}.{seed}")
    points = video.xy.swapaxes(0, 1) / video.frames.shape[2:0:-1]
    return _annotated(video.frames, {"points": points, "occluded": ~video.visible.T}, mode)


# Each source, and the folder of the built data that it needs.
SOURCES: dict[str, tuple[Callable[[str, QueryMode], Clip], str | None]] = {
    **{folder: (partial(in_folder, folder), folder) for folder in ("robots", "long", "balls", "domains")},
    "whole": (whole, "whole"),
    "short": (short, "davis480"),
    "badja": (badja, "badja"),
    "flies": (flies, "footage"),
    "scene": (scene, None),
    "probe": (probe, None),
    "easy": (easy, "davis480"),
    "rendered-balls": (partial(generated, "balls"), None),
    "identical": (partial(generated, "identical"), None),
}


def is_available(clips: Clips) -> bool:
    """Whether this machine has their data."""
    folder = SOURCES[clips.source][1]
    return folder is None or (DATA / folder).is_dir()


def load(clips: Clips, name: str) -> Clip:
    """One of some clips, changed as they prescribe."""
    video, labels = SOURCES[clips.source][0](name, clips.mode)
    if clips.frames:
        video, labels = frames_of(video, clips.frames), _shortened(labels, clips.frames)
    if clips.size:
        video, labels = _resized(frames_of(video), labels, clips.size)
    if clips.points:
        labels = _with_points(labels, clips.points)
    if clips.noise:
        random = np.random.default_rng(0)
        video = np.array([random.normal(of, clips.noise).clip(0, 255).round() for of in frames_of(video)], np.uint8)
    if clips.crf is not None:
        video = compressed(frames_of(video), clips.crf)
    return _mirrored(frames_of(video), labels) if clips.mirrored else (video, labels)


def _shortened(labels: Labels, frames: int) -> Labels:
    kept, area = labels.queries[:, 0] < frames, None if labels.area is None else labels.area[:frames]
    xy, occluded = labels.xy[:frames, kept], labels.occluded[:frames, kept]
    return replace(labels, queries=labels.queries[kept], xy=xy, occluded=occluded, area=area)


def _resized(frames: np.ndarray, labels: Labels, size: tuple[int, int]) -> Clip:
    """Resize with Lanczos, as TAP-Vid's loader does."""
    frames = np.stack([Image.fromarray(frame).resize(size[::-1], Image.Resampling.LANCZOS) for frame in frames])
    starts, xy = (scale_raster(of, labels.size, size) for of in (labels.queries[:, 1:], labels.xy))
    return frames, replace(labels, size=size, queries=np.column_stack([labels.queries[:, 0], starts]), xy=xy)


def _with_points(labels: Labels, count: int) -> Labels:
    """Keep the labelled queries of the first frame, and add random ones whose tracks are unknown."""
    kept = np.flatnonzero(labels.queries[:, 0] == 0)[:count]
    added = np.random.default_rng(0).random((count - len(kept), 3)) * (0, *labels.size[::-1])
    xy = np.pad(labels.xy[:, kept], ((0, 0), (0, len(added)), (0, 0)), constant_values=np.nan)
    occluded = np.pad(labels.occluded[:, kept], ((0, 0), (0, len(added))))
    return replace(labels, queries=np.concatenate([labels.queries[kept], added]), xy=xy, occluded=occluded)


def _mirrored(frames: np.ndarray, labels: Labels) -> Clip:
    width = labels.size[1]
    queries, xy = labels.queries * (1, -1, 1) + (0, width, 0), labels.xy * (-1, 1) + (width, 0)
    return np.ascontiguousarray(frames[:, :, ::-1]), replace(labels, queries=queries, xy=xy)


def members(groups: Sequence[Clips]) -> Iterator[tuple[str, Clips, str]]:
    """The name of each clip in the results, its group, and its name in its source."""
    return ((name + clips.suffix, clips, name) for clips in groups for name in clips.members)


def write_clips(groups: Sequence[Clips], folder: Path) -> None:
    """Write the files ``NAME.npz`` that a folder lacks, with the labels and the ``frames`` or the ``path``."""
    for title, clips, name in members(groups):
        if not (path := folder / f"{title}.npz").exists():
            video, labels = load(clips, name)
            stored = {"path": np.array(str(video))} if isinstance(video, Path) else {"frames": video}
            atomic.save_npz(path, compressed=False, **stored, **labels.arrays())
