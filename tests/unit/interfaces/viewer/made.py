"""Results and a video to open, and a tracker that costs nothing."""

import functools
import io
import logging
from concurrent.futures import CancelledError
from pathlib import Path

import cv2
import numpy as np

from everypoint import api
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import load_queries
from everypoint.base.artifacts.stored_dense import Dense
from everypoint.base.artifacts.stored_tracks import Tracks, describe, save_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host import worker
from everypoint.base.track_arrays import TrackArrays, empty_tracks
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.recorded import RecordedSource, write_sources
from everypoint.errors import EverypointError
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.tracking import improving
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.pipeline.stages import queries
from tests.stages import call
from tests.unit.base.artifacts.made import save_video

FRAMES, HEIGHT, WIDTH = 12, 48, 64
STEP = 2.0  # px per frame to the right
GIGABYTES = 0  # that are kept
HOSTILE = "<img src=x onerror=alert(1)>"


class Moving(api.Clip):
    """Every point moves to the right; between two given places its track changes over from one to the other."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.preparation.open_step = lambda *_: lambda queries, past: self._whole(queries)
        self.tracker._learner = None

    @functools.cached_property
    def _whole(self):
        return functools.partial(follow, step=STEP * self.tracker._size[1] / WIDTH)

    def dense(self, frame):
        """See :func:`moving`."""
        return moving(frame, describe(self.meta, self.name, self.preset, 0))


def follow(queries, step) -> TrackArrays:
    """Points that move to the right by ``step`` px per frame."""
    found = empty_tracks(FRAMES, queries)
    found.tracks[..., 0] += step * (np.arange(FRAMES)[:, None] - queries[:, 0])
    found.visible[:], found.confidence[:] = True, 1
    return found


class InThisProcess:
    """Takes the place of the exact tracker's :class:`Worker`, so that tests can replace its parts."""

    def __init__(self, settings):
        self._settings, self._improver = as_sent(settings), None

    def call(self, method, *arguments, on_note=None):
        self._on_note = on_note
        try:
            self._improver = self._improver or improving.Improver(self._notify, **self._settings)
            return as_sent(getattr(self._improver, method)(*as_sent(arguments)))
        except EverypointError, CancelledError:
            raise
        except Exception:
            logging.getLogger(__name__).exception("the exact tracker has crashed")
            raise worker.WorkerEndedError(1) from None

    def _notify(self, value):
        if not self._on_note(as_sent(value)):
            raise CancelledError

    def close(self):
        pass


def as_sent(value):
    """A value as it arrives in another process."""
    pipes = worker._Pipes(pipe := io.BytesIO(), pipe)
    pipes.send(value)
    pipe.seek(0)
    return pipes.receive()[0]


in_a_thread = InThisProcess
OPENED: list[Opened] = []  # which a fixture closes after each test


def open_here(video) -> Opened:
    """A video whose exact tracker is :class:`Moving`, of which nothing is kept."""
    OPENED.append(Opened(video, GIGABYTES, in_a_thread))
    return OPENED[-1]


def moving(frame: int, meta: dict) -> Dense:
    """Every pixel of a frame moves to the right, too; the upper half is visible in its own frame only."""
    away = (np.arange(FRAMES) - frame).reshape(-1, 1, 1)
    x, y = np.meshgrid(np.arange(WIDTH // 2), np.arange(HEIGHT // 2))
    moved = np.stack([STEP * away + 0 * x, 0.0 * away * x], axis=-1).astype(np.float32)
    return Dense.of(frame, (HEIGHT, WIDTH), moved, (away == 0) | (y >= HEIGHT // 4), meta)


def made_tracks(xy, visible, queries, ids) -> Tracks:
    """Tracks with certain positions."""
    sure = np.ones(visible.shape, np.float32)
    return Tracks(xy.astype(np.float32), visible, sure, queries, np.array(ids), (HEIGHT, WIDTH), 25.0)


def frames() -> np.ndarray:
    """Frames uint8 [T, H, W, 3] with a value of its own in every pixel."""
    return np.random.default_rng(0).integers(0, 256, (FRAMES, HEIGHT, WIDTH, 3), np.uint8)


def make_video(folder: Path) -> Path:
    """A folder of images."""
    folder.mkdir(parents=True)
    for t, frame in enumerate(frames()):
        cv2.imwrite(str(folder / f"{t:03d}.png"), cv2.cvtColor(frame, cv2.COLOR_RGB2BGR))
    return folder


def track_saved(results: Path, presets: dict[str, float]) -> None:
    """Run the stage that reads the saved points, and let each preset track them some pixels below their queries."""
    (video,) = find_videos(results)
    frames, output = video.results / "frames" / "frames.npy", video.results / "queries" / "queries.npz"
    call(queries, entry=video.entry, options={}, evaluate={}, frames=frames, output=output)
    points, ids, _ = load_queries(output)
    for name, below in presets.items():
        xy = np.repeat(points[None, :, 1:], FRAMES, axis=0) + np.array([0, below])
        tracks = made_tracks(xy, np.ones(xy.shape[:2], bool), points, ids)
        save_tracks(video.results / "tracks" / name / "tracks.npz", tracks)


def make_results(folder: Path, name: str, source: Path | None = None) -> Path:
    """Results of a video as the workflow writes them: the preset "quick" and the ground truth of one of its tracks."""
    source_hash = read_frames(only_entry(source), FramesOptions())[1].source_hash if source else "ab"
    meta = VideoMeta(name, "", source_hash, 25.0, FRAMES, HEIGHT, WIDTH, HEIGHT, WIDTH)
    save_video(folder / name / "frames", frames(), meta)
    middle = np.full((1, FRAMES, 2), 0.5, np.float32)  # stays there
    atomic.save_npz(folder / name / "queries" / "annotations.npz", points=middle, occluded=np.zeros((1, FRAMES), bool))
    queries = np.array([[0, WIDTH / 2, HEIGHT / 2], [3, 10, 20]], np.float32)
    xy = np.repeat(queries[None, :, 1:], FRAMES, axis=0) + np.arange(FRAMES)[:, None, None] * [STEP, 0]
    tracks = made_tracks(xy, np.ones((FRAMES, 2), bool), queries, ["strided-0-0", HOSTILE])
    save_tracks(folder / name / "tracks" / "quick" / "tracks.npz", tracks)
    scores = {"modes": {"first": {"average_jaccard": 0.5}}}
    atomic.write_json(folder / name / "evaluate" / "quick" / "metrics.json", scores)
    if source is not None:
        write_sources(folder, {name: RecordedSource.of([source], content_of([source]))})
    return folder
