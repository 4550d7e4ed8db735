"""The joints of animals through seven whole clips (BADJA), by the protocol of PIPs.

    python benchmarks/accuracy/badja.py quick motion-model [--clips dog camel]
    python benchmarks/accuracy/badja.py quick --overrides '{all: {semantic: null}}'    # without DINOv2

The shared clips are 854x480, where the papers shrink 1080p. Time is processor time, with the fit.
"""

from __future__ import annotations

import argparse
import time
from typing import Any

import numpy as np

import everypoint
from benchmarks.common import splits
from benchmarks.common.cases import Case
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import SHARED, add_overrides, markdown, options_of, provenance, read_overrides
from everypoint.config.presets import load_preset
from everypoint.config.trackers import ModelPreset
from everypoint.data.video.decoding.images import read_image
from everypoint.data.video.sources.badja import Joints
from everypoint.evaluate.joints import joint_scores

FOLDER = SHARED / "data" / "badja"
TUNING = splits.BADJA_TUNING
HELD_OUT = splits.BADJA_HELD_OUT
HORSE_SHARE = 0.74  # of the shared masks, which include the rider; an estimate


def clip(name: str, count: int | None = None) -> tuple[Case, Joints]:
    """The labelled range of a clip, or its first frames."""
    known = np.load(FOLDER / f"{name}.joints.npz")
    used = list(range(known["first"], known["last"] + 1)[:count])
    files = sorted(((FOLDER.with_name("davis480_full") if name in TUNING else FOLDER) / name / "color").glob("*.jpg"))
    frames = np.stack([read_image(files[t])[..., :3] for t in used])
    size = (frames.shape[1], frames.shape[2])
    area = known["area_share"][used] * (HORSE_SHARE if "horse" in name else 1)
    joints = Joints(known["xy"][used] / size[::-1], known["visible"][used], area)
    return Case(frames, joints.queries(size), known["xy"][used], joints.visible), joints


def measure(name: str, preset: str, options: dict[str, Any]) -> list[float]:
    """PCK-T, the share of labels that are also called visible, and the seconds."""
    case, joints = clip(name)
    began = time.process_time()
    if isinstance(load_preset(preset), ModelPreset):
        found = everypoint.fit(case.frames, preset, options=options, on_cut="ignore").track(case.queries)
    else:
        found = everypoint.open_clip(case.frames, preset, options=options, on_cut="ignore", reuse=False).track(
            case.queries
        )
    scores = joint_scores(joints, found.xy / found.frame_size[::-1], found.visible)
    return [100 * scores["pck_t"], 100 * scores["pck_t_visible"], time.process_time() - began]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("presets", nargs="+", metavar="PRESET")
    parser.add_argument("--clips", nargs="+", default=TUNING + HELD_OUT, choices=TUNING + HELD_OUT)
    add_overrides(parser)
    given = parser.parse_args()
    provide_data()
    overrides = read_overrides(given.overrides, given.presets)
    print(provenance())
    for method in given.presets:
        table = {name: measure(name, method, options_of(method, overrides)) for name in given.clips}
        means = {"tuning clips": TUNING, "other clips": HELD_OUT, "all": TUNING + HELD_OUT}
        if method in splits.USES:
            means["not trained on"] = tuple(sorted({*TUNING, *HELD_OUT} - splits.learned_from(method)))
        for title, names in means.items():
            if set(names) <= table.keys():
                table[title] = np.mean([table[name] for name in names], axis=0)
        rows = [[name, *(f"{value:.1f}" for value in row)] for name, row in table.items()]
        print("\n" + markdown([method, "PCK-T", "and called visible", "seconds"], rows), flush=True)
