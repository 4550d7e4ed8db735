"""AJ against steps of the preset cadex as published: its batch and schedule, RAFT, ZoeDepth and DINOv2.

    python benchmarks/convergence.py        # over two hours on one core; the same command continues a stopped run
    python benchmarks/convergence.py --overrides '{cadex: {model: {median_depth: 1}, optimize: {steps: 5000}}}'

The clip is the first 32 frames of horsejump-high at 256x256. The run follows the preset's schedule and ends
after --steps. ZoeDepth has the weights NK. Needs the shared data.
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
from everypoint.motion.fit import prepare
from everypoint.motion.inputs.depth.prior import load_depth
from everypoint.motion.model import VideoModel
from everypoint.motion.readout import model_tracks
from everypoint.plan.preset_jobs import jobs_of, method_key

CLIP, SIDE, EVERY = "horsejump-high", 256, 250
WEIGHTS = {"cadex": {"depth": {"weights": "zoedepth-nyu-kitti"}}}


def write_clip(folder: Path) -> None:
    """Write the frames, unless they are there."""
    if not folder.exists():
        folder.mkdir(parents=True)
        for path in (CLIPS / CLIP / "color").iterdir():
            small = cv2.resize(cv2.imread(str(path)), (SIDE, SIDE), interpolation=cv2.INTER_AREA)
            cv2.imwrite(str(folder / f"{path.stem}.png"), small)


def scores(model: VideoModel) -> list[str]:
    """AJ, delta_avg and OA of the strided queries."""
    truth = load_arrays_pickle(ANNOTATIONS)[CLIP]
    asked = sample_queries(np.asarray(truth["points"]) * SIDE, np.asarray(truth["occluded"]), "strided")
    found = model_tracks(model, asked.query_points[:, [0, 2, 1]] - [0, 0.5, 0.5])
    predicted = found.tracks.swapaxes(0, 1) + 0.5, ~found.visible.T
    return percent(tapvid_metrics(asked.query_points, asked.gt_tracks, asked.gt_occluded, *predicted, "strided"))


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--work", type=Path, default=ROOT / "benchmarks" / "out" / "convergence")
    parser.add_argument("--steps", type=int, default=5000)
    add_overrides(parser)
    given = parser.parse_args()
    work, overrides = given.work.resolve(), deep_merge(WEIGHTS, read_overrides(given.overrides, ["cadex"]))
    write_clip(work / "videos" / CLIP)
    config = {"videos": str(work / "videos"), "methods": ["cadex"], "overrides": overrides}
    results, preset = work / "results" / CLIP, load_preset("cadex", overrides)
    run_workflow(work, config, 1, f"--until depth {'long_tracks' if preset.long_tracks else 'matches'}")
    keys = {job.stage: job.key for job in jobs_of("", preset)}
    if preset.long_tracks:
        matches = load_long_tracks(results / "long_tracks" / keys["long_tracks"] / "long_tracks.npz")
    else:
        matches = load_matches(results / "matches" / keys["matches"] / "matches.npz")
    depth = load_depth(results / "depth" / method_key(preset.depth) / "depth.npy")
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
            rows.append([str(step), *scores(trainer.model), f"{trainer.held_out_error():.2f}"])
            checkpoints.save(step, trainer.state() | {"rows": rows})
            print(*rows[-1], flush=True)
    table = f"{provenance()}\n\n{markdown(['steps', *SCORES.values(), 'held-out error, px'], rows)}"
    atomic.write_text(work / "table.md", table + "\n")
    print(table)


if __name__ == "__main__":
    main()
