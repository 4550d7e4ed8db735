"""Paint in a rendered scene with exact truth, on a glossy door, and on sand under a shadow.

    python benchmarks/accuracy/paint.py [--preset quick]

Look at the videos in benchmarks/out/paint too. Models are those of benchmarks/accuracy/whole_clips.py.
"""

from __future__ import annotations

import argparse
import time

import cv2
import numpy as np

import everypoint
from benchmarks.accuracy.whole_clips import tracker_of
from benchmarks.common.runs import ROOT, provenance
from benchmarks.speed.peers import alone, raft_pair
from everypoint.data.scenes.light import relit
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.scene import Scene, surface_at

WORK = ROOT / "benchmarks" / "out" / "paint"
SCENES = {"two_planes": (400, 90), "parallax": (250, 30)}  # the corner of a sign on the wall
SIGN = 120, 120


def painted(name: str) -> np.ndarray:
    """A framed sign on the door of car-roundabout, or words on the sand, the fence and the flank of camel."""
    paint = np.zeros((480, 854, 4), np.uint8)
    words = {"SAND": (600, 395), "FENCE": (715, 170), "CAMEL": (370, 220)} if name == "camel" else {"TAXI": (405, 288)}
    if name != "camel":
        paint[255:305, 398:474], paint[259:301, 402:470] = (20, 20, 20, 255), (255, 210, 0, 255)
    for word, corner in words.items():
        scale = {"SAND": 2.0, "TAXI": 0.9}.get(word, 1.3)
        letters = cv2.putText(np.zeros(paint.shape[:2], np.uint8), word, corner, cv2.FONT_HERSHEY_DUPLEX, scale, 255, 3)
        paint[letters > 127] = 220, 30, 40, 255
    return paint


def sign(scene: Scene, corner: tuple[int, int], t: int) -> np.ndarray:
    """The true sign of a frame. Its red and green are twice its own coordinates, so they show an error."""
    xy = np.indices(scene.size)[::-1].reshape(2, -1).T + 0.5
    home = cv2.perspectiveTransform(xy[None], scene.homographies[0, 0] @ scene.inverses[t, 0])[0]
    shown = (surface_at(scene, t, xy)[0] == 0) & (surface_at(scene, 0, home)[0] == 0)
    shown &= ((home > corner) & (home < np.add(corner, SIGN))).all(1)
    return (np.column_stack([2 * (home - corner), 0 * shown, 255 * shown]) * shown[:, None]).reshape(*scene.size, 4)


def rendered(name: str, clip: everypoint.Clip, scene: Scene) -> str:
    """The error and the intersection over union: their means over frames, and in brackets their worst frames."""
    found, rows = clip.propagate(np.uint8(sign(scene, SCENES[name], 0).round()), shading=False), []
    for t in range(1, scene.frames):
        true, layer = sign(scene, SCENES[name], t), found[t]
        a, b = true[..., 3] > 127, layer[..., 3] > 127
        rows.append((np.linalg.norm((layer - true)[a & b, :2], axis=1).mean() / 2, 100 * (a & b).sum() / (a | b).sum()))
    error, iou = np.transpose(rows)
    return f"{name}: error {error.mean():.2f} px ({error.max():.2f}), IoU {iou.mean():.1f} % ({iou.min():.1f})"


def crookedness(layer: np.ndarray) -> float:
    """By how many px the outline of some paint leaves the quadrilateral around it."""
    outline = np.vstack(cv2.findContours(np.uint8(layer[..., 3] > 127), cv2.RETR_LIST, cv2.CHAIN_APPROX_NONE)[0])
    corners = cv2.approxPolyN(np.float32(cv2.convexHull(outline)), 4)
    return max(abs(cv2.pointPolygonTest(corners, xy, True)) for xy in outline[:, 0].tolist())


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--preset", default="motion-model")
    method, pair = parser.parse_args().preset, alone(raft_pair)
    print(provenance())
    for name in SCENES:
        scene = preset(name, (360, 640), 24, seed=1)
        print(rendered(name, everypoint.open_clip(relit(render(scene, samples=2)), method, on_cut="ignore"), scene))
    for name in ("camel", "car-roundabout"):
        tracker, began = tracker_of(name, method), time.process_time()
        found = tracker.propagate(painted(name))
        print(f"{name}: {(time.process_time() - began) * 90 / len(found) / pair:.1f} RAFT pairs per 90 frames")
        found.save(WORK / name)
    print(f"its sign is straight within {max(crookedness(found[t]) for t in range(41)):.1f} px for 40 frames")
