"""Objects in a long video, and as a help to a motion model.

python benchmarks/object_uses.py --flies 150      # then 1500: the peak memory, and whether the two flies swap
python benchmarks/object_uses.py --preset motion-model     # AJ without and with the masks of `objects.py mask`
"""

from __future__ import annotations

import argparse
import resource

import numpy as np
from model_calibration import model_of
from runs import ROOT, SHARED, provenance
from whole_clips import HELD_OUT, TUNING

import everypoint
from everypoint.artifacts import atomic
from everypoint.segmentation.objects import Objects
from everypoint.segmentation.views import logits_of, packed

OUT, FOOTAGE = ROOT / "benchmarks" / "out", SHARED / "data" / "footage"


def flies(frames: int) -> str:
    """Each starts from the box around its labels."""
    xy = atomic.load_npz(FOOTAGE / "flies.truth.npz")["xy"].reshape(-1, 2, 13, 2)
    boxes = {k + 1: [(0, *np.nanmin(of, 0).tolist(), *np.nanmax(of, 0).tolist())] for k, of in enumerate(xy[0])}
    found = everypoint.segment(FOOTAGE / "flies.mp4", boxes, max_frames=frames)
    peak, thoraxes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, xy[:, :, 1, ::-1].astype(int)
    labels = np.array([found[t][*thoraxes[t].T] for t in range(frames)])
    return f"{peak:.0f} MB; thoraxes on their mask: {(labels == (1, 2)).sum()}, swapped: {(labels == (2, 1)).sum()}"


def jaccards(name: str, preset: str) -> list[float]:
    """Of the first 32 frames, without and with objects."""
    case, model = model_of(name, preset, OUT / "models")
    labels = atomic.load_npz(OUT / "objects" / f"{name}.mask.npz")["labels"][:32]
    masks = {k: [packed(logits_of(of == k)) for of in labels] for k in range(1, labels.max() + 1)}
    objects = Objects(model.meta, {k: str(k) for k in masks}, masks)
    helped = everypoint.fit(case.frames, preset, folder=OUT / "models" / "stages", objects=objects, on_cut="ignore")
    both = model.track(case.queries), helped.track(case.queries, objects=objects)
    return [100 * case.scores(of.xy, of.visible)["average_jaccard"] for of in both]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--flies", type=int, metavar="FRAMES")
    parser.add_argument("--preset")
    given = parser.parse_args()
    print(provenance(), flies(given.flies) if given.flies else "", sep="\n")
    for names in (TUNING, HELD_OUT) if given.preset else ():
        rows = np.array([jaccards(name, given.preset) for name in names])
        print(dict(zip(names, rows.round(1).tolist(), strict=True)), "mean:", rows.mean(0).round(1))
