"""What a change does to the tracks: this checkout beside an earlier commit, both run now, on one core each.

    python benchmarks/accuracy/accuracy.py [COMMIT]

Rendered scenes, one with a long occlusion, and short real clips where the shared data exists. The one at 256x256
has 32 frames, since small frames do their harm only over time.
The motion model is fitted with fewer steps than by default.
Fails if a mean AJ falls by more than 0.5, or PCK-T on a horse by more than 3.
"""

import io
import os
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

import cv2
import numpy as np

from benchmarks.accuracy import badja
from benchmarks.accuracy.tracking import CLIPS
from benchmarks.common import cases
from benchmarks.common.runs import ROOT, markdown
from benchmarks.speed.speed import raft_pair
from everypoint.data.scenes.presets import PRESETS as SCENES
from everypoint.evaluate.joints import joint_scores
from everypoint.evaluate.tapvid import SCORED_SIZE

TRACKERS, MODEL = ("draft", "quick", "chain"), "motion-model"
REAL, FRAMES = ("dog", "goat", "horsejump-high", "libby"), 10
TOLERANCE = 0.5  # points of AJ
ANIMAL, ANIMAL_FRAMES, PCK_TOLERANCE = "horsejump-high", 21, 3.0  # of BADJA; one label is 1.5 points


def git(*words: str) -> bytes:
    """What git answers; nothing if it fails."""
    done = subprocess.run(["git", "-C", str(ROOT), *words], capture_output=True, check=False)
    return b"" if done.returncode else done.stdout


def commit_before() -> str:
    """Where this work left main. On main itself: the last commit if there are changes, else the one before."""
    for main in ("origin/main", "main"):
        if (base := git("merge-base", "HEAD", main)) not in (b"", git("rev-parse", "HEAD")):
            return base.decode()[:10]
    return "HEAD" if git("diff", "--name-only", "HEAD") else "HEAD~1"


def track(folder: Path, sides: dict[str, Path]) -> None:
    """Track the cases of a folder with several checkouts at once."""
    command = [sys.executable, str(Path(__file__).with_name("accuracy_worker.py")), str(folder)]
    workers = [
        subprocess.Popen([*command, side], env=os.environ | {"PYTHONPATH": str(root), "OMP_NUM_THREADS": "1"})
        for side, root in sides.items()
    ]
    codes = [worker.wait() for worker in workers]
    if any(codes):
        sys.exit("accuracy: tracking failed, see above")


def figures(folder: Path, group: dict[str, cases.Case], run: str) -> tuple[float, float, float]:
    """Mean AJ, mean of the median errors in px, and processor seconds of one run over some cases."""
    rows = []
    for name, case in group.items():
        found = np.load(folder / f"{name}.case.{run}.npz")
        error = np.median(np.linalg.norm(found["xy"] - case.xy, axis=-1)[case.visible & case.asked])
        rows.append([100 * case.scores(found["xy"], found["visible"])["average_jaccard"], error, found["seconds"]])
    return (*np.mean(rows, axis=0)[:2], np.sum(rows, axis=0)[2])


def write_cases(folder: Path) -> tuple[dict[str, dict[str, cases.Case]], dict[str, tuple[str, ...]]]:
    """Write the cases for the workers. Returns them, and their presets, by the title of their group."""
    groups = {"scenes": {name: cases.rendered(name, (128, 128), FRAMES) for name in SCENES}}
    groups["long occlusion"] = {"covered": cases.covered((128, 128), 36, range(8, 26))}
    presets = {"scenes": TRACKERS, "long occlusion": ("quick", MODEL)}
    if CLIPS.exists():
        groups["real clips"] = {name: cases.real(name, FRAMES) for name in REAL}
        groups["fitted clip"] = {"fitted": groups["real clips"]["horsejump-high"]}
        groups["small frames"] = {"small": cases.shrunk(cases.real("judo"), SCORED_SIZE)}
        presets |= {"real clips": TRACKERS, "fitted clip": (MODEL,), "small frames": ("quick", MODEL)}
    for title, group in groups.items():
        for name, case in group.items():
            np.savez(folder / f"{name}.case.npz", frames=case.frames, queries=case.queries, presets=presets[title])
    return groups, presets


def checkouts(folder: Path, commit: str | None) -> dict[str, Path]:
    """Unpack a commit, by default :func:`commit_before`, into a folder. Returns the roots before and now."""
    earlier = commit or commit_before()
    if archive := git("archive", "--format=zip", earlier, "everypoint"):
        zipfile.ZipFile(io.BytesIO(archive)).extractall(folder / "before")
        print(f"{earlier} -> this checkout", flush=True)
        return {"before": folder / "before", "now": ROOT}
    if commit:
        sys.exit(f"accuracy: git has no commit {commit}")
    print("git has no earlier commit, so nothing is compared", flush=True)
    return {"now": ROOT}


def compare(folder: Path, sides: dict[str, Path]) -> list[str]:
    """Track all cases with each checkout, and print the table. Returns where AJ or PCK-T has fallen."""
    groups, presets = write_cases(folder)
    if badja.FOLDER.exists():
        animal, joints = badja.clip(ANIMAL, ANIMAL_FRAMES)
        np.savez(folder / "badja.case.npz", frames=animal.frames, queries=animal.queries, presets=["quick"])
    (folder / "pair").mkdir()
    for t, frame in enumerate(groups["long occlusion"]["covered"].frames[:2]):
        cv2.imwrite(str(folder / "pair" / f"{t}.jpg"), cv2.resize(frame, (854, 480)))
    pair = raft_pair(folder / "pair", 1)
    track(folder, sides)
    rows, worse = [], []
    for title, group in groups.items():
        for preset in presets[title]:
            table = np.array([figures(folder, group, f"{side}.{preset}") for side in sides]) / [1, 1, pair]
            rows.append([title, preset, *(" -> ".join(f"{value:.2f}" for value in column) for column in table.T)])
            if not table[-1, 0] >= table[0, 0] - TOLERANCE:
                worse.append(f"{preset} on {title}")
    print(markdown(["", "preset", "AJ", "median error, px", f"RAFT pairs of {pair:.1f} s"], rows))
    if badja.FOLDER.exists():
        found = [np.load(folder / f"badja.case.{side}.quick.npz") for side in sides]
        pck = [
            100 * joint_scores(joints, of["xy"] / animal.frames.shape[2:0:-1], of["visible"])["pck_t"] for of in found
        ]
        print(f"\nPCK-T of quick on {ANIMAL}:", " -> ".join(f"{value:.1f}" for value in pck))
        if not pck[-1] >= pck[0] - PCK_TOLERANCE:
            worse.append("quick on BADJA")
    return worse


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        sides = checkouts(Path(temporary), sys.argv[1] if sys.argv[1:] else None)
        if fallen := compare(Path(temporary), sides):
            sys.exit(f"accuracy: the score has fallen for {', '.join(fallen)}")
