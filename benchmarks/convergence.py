"""AJ against steps of the preset cadex as published: its batch and schedule, RAFT, ZoeDepth and DINOv2.

    python benchmarks/convergence.py        # hours on one core; the same command continues a stopped run
    python benchmarks/convergence.py --size 256 256 --overrides '{cadex: {model: {median_depth: 1}}}'

The clip is the first 32 frames of horsejump-high. The run follows the preset's schedule and ends after --steps.
All annotated points lie on horse and rider; their errors are in px of 256x256. Those of the held-out matches are
medians in px of the frames. ZoeDepth has the weights NK. Needs the shared data.
"""

import argparse
from pathlib import Path

import cv2
import numpy as np
import torch
from runs import ROOT, SCORES, add_overrides, markdown, percent, provenance, read_overrides, run_workflow
from tracking import ANNOTATIONS, CLIPS

from everypoint.artifacts import atomic
from everypoint.artifacts.checkpoint import Checkpoints
from everypoint.artifacts.folder import fingerprint_of
from everypoint.artifacts.long_tracks import load_long_tracks
from everypoint.artifacts.matches import load_matches
from everypoint.artifacts.pickles import load_arrays_pickle
from everypoint.config.load import deep_merge
from everypoint.config.presets import load_preset
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import tapvid_metrics
from everypoint.geometry import length
from everypoint.motion.fit import prepare
from everypoint.motion.inference.readout import model_tracks
from everypoint.motion.inputs.depth.prior import load_depth
from everypoint.motion.model import VideoModel
from everypoint.plan.preset_jobs import jobs_of, method_key

CLIP, SIDE, EVERY = "horsejump-high", 256, 250
WEIGHTS = {"cadex": {"depth": {"weights": "zoedepth-nyu-kitti"}}}


def write_clip(folder: Path, size: list[int]) -> None:
    """Write the frames at ``size`` (W, H), unless they are there."""
    if not folder.exists():
        folder.mkdir(parents=True)
        for path in (CLIPS / CLIP / "color").iterdir():
            small = cv2.resize(cv2.imread(str(path)), size, interpolation=cv2.INTER_AREA)
            cv2.imwrite(str(folder / f"{path.stem}.png"), small)


def scores(model: VideoModel) -> list[str]:
    """AJ, delta_avg and OA of the strided queries, and the median and 90th percentile of their errors."""
    truth = load_arrays_pickle(ANNOTATIONS)[CLIP]
    asked = sample_queries(np.asarray(truth["points"]) * SIDE, np.asarray(truth["occluded"]), "strided")
    scale, (t, y, x) = np.divide(model.frame_size[::-1], SIDE), asked.query_points.T
    found = model_tracks(model, np.column_stack([t, np.column_stack([x, y]) * scale - 0.5]).astype(np.float32))
    xy, occluded = (found.tracks.swapaxes(0, 1) + 0.5) / scale, ~found.visible.T
    metrics = tapvid_metrics(asked.query_points, asked.gt_tracks, asked.gt_occluded, xy, occluded, "strided")
    errors = np.percentile(length(xy - asked.gt_tracks)[~asked.gt_occluded], [50, 90])
    return percent(metrics) + [f"{of:.1f}" for of in errors]


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--work", type=Path, default=ROOT / "benchmarks" / "out" / "convergence")
    parser.add_argument("--steps", type=int, default=5000)
    parser.add_argument("--size", type=int, nargs=2, default=[854, 480], metavar=("W", "H"))
    add_overrides(parser)
    given = parser.parse_args()
    work = given.work.resolve() / "{}x{}".format(*given.size)
    overrides = deep_merge(WEIGHTS, read_overrides(given.overrides, ["cadex"]))
    write_clip(work / "videos" / CLIP, given.size)
    config = {"videos": str(work / "videos"), "methods": ["cadex"], "overrides": overrides}
    results, preset = work / "results" / CLIP, load_preset("cadex", overrides)
    stage = "long_tracks" if preset.long_tracks else "matches"
    key = next(job.key for job in jobs_of("", preset) if job.stage == stage)
    files = results / stage / key / f"{stage}.npz", results / "depth" / method_key(preset.depth) / "depth.npy"
    run_workflow(work, config, 1, " ".join(map(str, files)))
    matches, depth = (load_long_tracks if preset.long_tracks else load_matches)(files[0]), load_depth(files[1])
    torch.set_num_threads(1)
    trainer, name = prepare(matches, preset, "cpu", 0, None, depth), fingerprint_of(preset.depends())[:8]
    checkpoints = Checkpoints(work / name, name)
    if state := checkpoints.load() or {}:
        trainer.load_state(state)
    rows = state.get("rows", [])
    for step in range(state.get("step", 0) + 1, given.steps + 1):
        trainer.step(step - 1)
        if step % EVERY == 0:
            trainer.write_depth_maps()
            held_out = trainer.held_out_errors()
            apart = [f"{held_out.get(kind, np.nan):.2f}" for kind in ("error_moving", "error_still")]
            rows.append([str(step), *scores(trainer.model), *apart])
            checkpoints.save(step, trainer.state() | {"rows": rows})
            print(*rows[-1], flush=True)
    header = ["steps", *SCORES.values(), "median error", "90 % are within", "moving matches", "still matches"]
    table = f"{provenance()}\n\n{markdown(header, rows)}"
    atomic.write_text(work / "table.md", table + "\n")
    print(table)


if __name__ == "__main__":
    main()
