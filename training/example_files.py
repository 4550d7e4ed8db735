"""The examples from which the selection learns: candidates, their cues and the truth. Rules store and list them.

A proposal gives one example from its key frames, and another from the points that a source of every frame disputes.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.geometry import raster_to_index, scale_raster
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.cues import unit_px
from training import records, videos
from training.jobs import Job
from training.videos import Case

ON_KEYS, DISPUTED = "keys", "disputed"
FLOAT32 = {"precision": "float32"}  # of ResNet and DINOv2, whose features would otherwise depend on the processor


class Example(NamedTuple):
    """K candidates of N points in T frames of one video. Lengths are in the network's units."""

    kinds: np.ndarray  # text [K], of the candidates
    names: np.ndarray  # text [F], of the cues
    cues: np.ndarray  # float16 [K, T, N, F]
    xy: np.ndarray  # [K, T, N, 2]
    own: np.ndarray  # int [N], the frames of the queries
    truth: np.ndarray  # [T, N, 2]
    visible: np.ndarray  # bool [T, N]
    times: np.ndarray  # int [T], of these frames in their step
    size: np.ndarray  # (H, W) in px, at which they were tracked
    is_model_labelled: np.ndarray  # then occluded points have no position

    @property
    def unit(self) -> float:
        """In px."""
        return unit_px(self.size.tolist())

    @property
    def right_within(self) -> float:
        """The error up to which the confidence counts a point as right."""
        return float(RIGHT_SHARE * self.size.max() / self.unit)

    def without(self, kind: str) -> Example:
        """The example without one kind of candidate."""
        kept = self.kinds != kind
        return self._replace(kinds=self.kinds[kept], cues=self.cues[kept], xy=self.xy[kept])


class Use(NamedTuple):
    """How a kind of ``videos.KINDS`` is used."""

    videos: int
    key_draws: int  # how often the training draws each one's example of key frames
    disputed_draws: int
    held_out: int = 0  # of these videos, which calibrate the networks instead


class Listed(NamedTuple):
    """A stored example."""

    path: Path
    video: str
    draws: int
    is_held_out: bool

    @property
    def calibrates(self) -> bool:
        """Whether it is held out, and has all points of its video."""
        return self.is_held_out and f".{ON_KEYS}." in self.path.name

    def load(self) -> Example:
        """Read it."""
        return Example(**atomic.load_npz(self.path))


def names_of(job: Job, uses: Mapping[str, Use], first_seed: int = 0) -> list[str]:
    """The job's share of the videos of each kind, interleaved so that every prefix has the same mix."""
    counts = {kind: job.scaled(use.videos) for kind, use in uses.items()}
    places = {f"{kind}.{first_seed + n}": (n + 0.5) / count for kind, count in counts.items() for n in range(count)}
    return sorted(places, key=places.__getitem__)


def listing(job: Job, uses: Mapping[str, Use], first_seed: int = 0) -> list[dict[str, Any]]:
    """A manifest of the examples in the job's folder, with their use and their digests."""
    rows = []
    for path in sorted(job.work.glob("*.example.npz")):
        kind, seed, *_, part, _, _ = path.name.split(".")
        use = uses[kind]
        row = {
            "path": path.relative_to(job.target.parent).as_posix(),
            "video": f"{kind}.{seed}",
            "draws": use.key_draws if part == ON_KEYS else use.disputed_draws,
            "is_held_out": int(seed) - first_seed < job.scaled(use.held_out),
            "sha256": records.file_digest(path),
        }
        rows.append(row)
    return rows


def listed(file: Path) -> list[Listed]:
    """The examples whose :func:`listing` a rule has written into a file."""
    rows = atomic.read_json(file)["examples"]
    return [Listed(file.parent / row["path"], row["video"], row["draws"], row["is_held_out"]) for row in rows]


def store_on_keys(stem: Path, case: Case, size: tuple[int, int], proposal: Proposal, rater: Rater) -> None:
    """Store the example of the key frames. The name of ``stem`` begins with that of the video, tracked at ``size``."""
    times, cues = proposal.extension.times, rater.key_cues(proposal.points, proposal.on_keys)
    case = Case(case.frames, proposal.key_queries, case.xy[times], case.visible[times])
    _store(f"{stem}.{ON_KEYS}", case, times, size, proposal.on_keys, proposal.key_xy, cues)


def store_disputed(stem: Path, case: Case, size: tuple[int, int], proposal: Proposal, rater: Rater) -> None:
    """Store an example in all frames for the points on which a source of every frame disagrees with the track."""
    if len(rows := np.flatnonzero(proposal.is_disputed.any(0))):
        case = Case(case.frames, case.queries[rows], case.xy[:, rows], case.visible[:, rows])
        disputed = proposal.columns(rows)
        cues = rater.cues_in_all_frames(disputed, rater.key_cues(disputed.points, disputed.on_keys))
        candidates = [*disputed.on_keys, *disputed.rivals]
        _store(f"{stem}.{DISPUTED}", case, np.arange(len(case.xy)), size, candidates, disputed.xy, cues)


def truth_at(case: Case, size: tuple[int, int]) -> np.ndarray:
    """The true index points [T, N, 2] in frames of ``size`` (H, W)."""
    return raster_to_index(scale_raster(case.xy, case.frames.shape[1:3], size))


def _store(
    stem: str,
    case: Case,
    times: np.ndarray,
    size: tuple[int, int],
    candidates: Sequence[Candidate],
    xy: np.ndarray,
    cues: Predictors,
) -> None:
    path, unit = Path(f"{stem}.example.npz"), np.float32(unit_px(size))
    example = Example(
        kinds=np.array([of.kind for of in candidates]),
        names=np.array(sorted(cues)),
        cues=network.stacked(cues, sorted(cues)).astype(np.float16, "C"),
        xy=xy / unit,
        own=case.queries[:, 0].astype(int),
        truth=(truth_at(case, size) / unit).astype(np.float32),
        visible=case.visible,
        times=times,
        size=np.array(size),
        is_model_labelled=np.array(videos.is_model_labelled(path.name)),
    )
    atomic.save_npz(path, **example._asdict())
