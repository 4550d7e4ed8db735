"""Counts how often cameras are right, declared unsolved, or confidently wrong. Needs the shared data.

    python benchmarks/accuracy/geometry_sweep.py cameras --seed 2 --count 150
    # AJ without and with geometry, on variants of room:
    python benchmarks/accuracy/geometry_sweep.py tracks --seed 2 --count 10

A variant is wrong if any solved shot has a rotation that is 3 degrees off, a stated focal length that is 7 % off, or
inverted depth. Otherwise it is right if 90 % of its frames are solved. Options were chosen on seeds 0 and 1.
Each result is stored at once, so a second call resumes. Delete the file after a change of the code.
"""

import argparse
import itertools
import json
import time
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation
from scipy.stats import spearmanr

import everypoint
from benchmarks.accuracy.geometry import average_jaccard, cameras_of
from benchmarks.accuracy.geometry_variants import DATA, Variant
from benchmarks.common import cases
from benchmarks.common.runs import markdown, provenance
from everypoint.applications.reconstruction.at_rest import with_geometry
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.base.artifacts import atomic

MAX_DEGREES, MAX_FOCAL_ERROR, MIN_SOLVED_SHARE = 3.0, 0.07, 0.9
OUTCOMES = "right", "unsolved", "wrong"

Record = dict[str, Any]


def is_inverted(variant: Variant, geometry: Geometry, shot: Shot, truth: Any) -> bool:
    """Whether near and far are swapped. Without true depth, that shows as a path in the opposite direction."""
    if "z" in truth:
        t = (shot.start + shot.stop) // 2
        xy, depths = geometry.corners_in(t)
        seen = truth["visible"][variant.order[t]]
        nearest = KDTree(variant.from_clip(truth["xy"][variant.order], geometry.frame_size)[t, seen]).query(xy)[1]
        return bool(spearmanr(depths, truth["z"][variant.order[t], seen][nearest]).statistic < 0)
    both = geometry.camera_to_world[shot.frames], truth["camera_to_world"][variant.order[shot.frames]]
    found, true = ((poses[:, :3, 3] - poses[:, :3, 3].mean(0)) @ poses[0, :3, :3] for poses in both)
    return bool(np.vdot(found, true) <= 0)


def judged(variant: Variant, geometry: Geometry) -> Record:
    """The outcome, and the largest errors of the solved shots."""
    truth = np.load(DATA / f"{variant.clip}.truth.npz")
    solved = [shot for shot in geometry.shots if shot.verdict != "unsolved"]
    degrees, focal, inverted = 0.0, 0.0, False
    for shot in solved:
        both = geometry.camera_to_world, truth["camera_to_world"][variant.order]
        found, true = (Rotation.from_matrix(of[shot.start, :3, :3].T @ of[shot.frames, :3, :3]) for of in both)
        degrees = max(degrees, np.degrees((found.inv() * true).magnitude().max()))
        if shot.focal_known:
            focals = truth["K"][0, 0] * variant.magnifications[shot.frames]
            focal = max(focal, np.abs(shot.camera.focal[0] / focals - 1).max())
        inverted |= shot.verdict == "moves" and is_inverted(variant, geometry, shot, truth)
    whole = sum(shot.stop - shot.start for shot in solved) >= MIN_SOLVED_SHARE * len(variant.order)
    wrong = degrees > MAX_DEGREES or focal > MAX_FOCAL_ERROR or inverted
    return {
        "outcome": "wrong" if wrong else "right" if whole else "unsolved",
        "zoom": variant.zoom != 1,
        "focal_known": any(shot.focal_known for shot in solved),
        "degrees": round(float(degrees), 1),
        "focal_percent": round(100 * float(focal), 1),
        "inverted": inverted,
        "verdict": "; ".join(map(str, geometry.shots)),
    }


def cameras(variant: Variant) -> Record:
    """Solve a variant's cameras, and judge them."""
    return judged(variant, cameras_of(everypoint.open_clip(variant.render(), "draft", on_cut="ignore")))


def case_of(variant: Variant) -> cases.Case:
    """A variant of room with its exact tracks. Each is queried in the first frame that shows it."""
    truth, frames = np.load(DATA / "room.truth.npz"), variant.render()
    xy = variant.from_clip(truth["xy"][variant.order], frames.shape[1:3])
    visible = truth["visible"][variant.order] & ((xy > 0) & (xy < frames.shape[2:0:-1])).all(-1)
    columns = np.flatnonzero(visible.any(0))
    starts = visible.argmax(0)[columns]
    return cases.Case(frames, np.column_stack([starts, xy[starts, columns]]), xy[:, columns], visible[:, columns])


def tracks(variant: Variant) -> Record:
    """The AJ of quick without and with geometry."""
    case = case_of(variant)
    clip = everypoint.open_clip(case.frames, on_cut="ignore")
    plain, geometry = clip.track(case.queries), clip.reconstruct()
    settled = with_geometry(plain, geometry, clip.frames, np.ones(len(case.queries), bool))
    return judged(variant, geometry) | {"aj": [round(float(average_jaccard(case, of)), 2) for of in (plain, settled)]}


def summary(records: list[Record]) -> str:
    """The counts as a table, and the changes of AJ if they were measured."""
    rows = []
    for title, zoom in ("without a zoom", False), ("with a zoom", True):
        own = [record for record in records if record["zoom"] == zoom]
        counts = [sum(record["outcome"] == outcome for record in own) for outcome in OUTCOMES]
        rows.append([title, *map(str, counts), str(sum(record["focal_known"] for record in own))])
    table = markdown(["variants", *OUTCOMES, "focal length stated"], rows)
    gains = [record["aj"][1] - record["aj"][0] for record in records if "aj" in record]
    return f"{table}\n\nAJ changes by {np.mean(gains):+.2f}, and by {min(gains):+.2f} at worst." if gains else table


def main() -> None:
    """The command line."""
    measures = {"cameras": cameras, "tracks": tracks}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measure", choices=measures)
    parser.add_argument("--seed", type=int, default=2)
    parser.add_argument("--count", type=int, default=150)
    parser.add_argument("--minutes", type=float, default=np.inf, help="start no variant after this time")
    parser.add_argument("--out", type=Path, default=Path(__file__).parents[1] / "out", help="the folder of the results")
    given = parser.parse_args()
    cv2.setNumThreads(1)
    path, deadline = given.out / f"geometry-{given.measure}-{given.seed}.json", time.monotonic() + 60 * given.minutes
    records = json.loads(path.read_text("utf-8")) if path.exists() else []
    drawn = (Variant.drawn(given.seed, number) for number in itertools.count())
    variants = (variant for variant in drawn if given.measure == "cameras" or variant.clip == "room")
    for variant in itertools.islice(variants, len(records), given.count):
        if time.monotonic() > deadline:
            break
        records.append({"variant": str(variant)} | measures[given.measure](variant))
        atomic.write_text(path, json.dumps(records, indent=1))
        print(*records[-1].values(), sep=" | ", flush=True)
    print(provenance(), summary(records[: given.count]), f"{len(records)} variants are in {path}", sep="\n\n")


if __name__ == "__main__":
    main()
