"""Draw the pictures of docs/how-it-works.md: ``python docs/images/method.py [RESULTS]``, after ``everypoint demo``."""

import sys
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import torch
from matplotlib.axes import Axes
from matplotlib.colors import hsv_to_rgb

import everypoint
from everypoint.config.presets import load_preset
from everypoint.correspondences.filter.appearance import FeatureMap
from everypoint.correspondences.filter.filter import PairFlows, classify

PAIR = (0, 4)  # the van arrives
TIMES = (0, 14, 36)  # before, behind and after the van
PAPER = load_preset("omnimotion")


def panels(images: dict[str, np.ndarray]) -> list[Axes]:
    """Start a figure with titled images side by side, in raster coordinates."""
    _, axes = plt.subplots(1, len(images), figsize=(10, 0.35 + 4.25 / len(images)), layout="constrained")
    for axis, (title, image) in zip(axes, images.items(), strict=True):
        axis.imshow(image, cmap="magma", extent=(0, image.shape[1], image.shape[0], 0))
        axis.set(title=title, autoscale_on=False)
        axis.set_axis_off()
    return list(axes)


def save(name: str) -> None:
    """Write the current figure beside this script."""
    plt.savefig(Path(__file__).with_name(f"method-{name}.webp"), dpi=100, pil_kwargs={"quality": 75})
    plt.close()


def flow_colours(flow: np.ndarray) -> np.ndarray:
    """Direction as hue, and length as saturation."""
    vectors = flow[..., 0] + 1j * flow[..., 1]
    saturation = np.sqrt(np.abs(vectors) / np.abs(vectors).max())
    return hsv_to_rgb(np.dstack([np.angle(vectors) / (2 * np.pi) % 1, saturation, np.ones(vectors.shape)]))


def draw_matches(frames: np.ndarray) -> None:
    """Two frames, RAFT's flows between them, and what the filter keeps."""
    size, session = frames.shape[1:3], PAPER.flow.open().open(frames)
    panels({f"frame {t}": frame for t, frame in zip(PAIR, frames, strict=True)})
    save("frames")
    flows = [session.flows(source, [1 - source])[0] for source in (0, 1)]
    panels({"forward flow": flow_colours(flows[0]), "backward flow": flow_colours(flows[1])})
    save("flow")

    fields = [torch.from_numpy(flow).permute(2, 0, 1) for flow in flows]
    features = [FeatureMap(torch.from_numpy(cells), size) for cells in PAPER.features.open().features(frames)]
    pixels = torch.cartesian_prod(*map(torch.arange, size)).flip(1).float()
    images = {}
    for title, source, target in (("forward matches", 0, 1), ("backward matches", 1, 0)):
        pair = PairFlows(PAIR[1] - PAIR[0], fields[source], fields[target], features[source], features[target])
        found = classify(pixels, fields[source].flatten(1).T, pair, PAPER.matches)
        kept, vetoed = (mask.reshape(*size, 1).numpy() for mask in (found.cycle, found.vetoed))
        tint = np.where(vetoed, (0, 70, 127), (127, 0, 0))
        images[title] = np.where(kept, frames[source], frames[source] // 2 + tint)
    panels(images)
    save("filter")


def draw_model(results: Path, frames: np.ndarray) -> None:
    """The pseudo-depth and the tracks of the demo's OmniMotion."""
    nearness, t = np.load(results / "pseudo_depth" / "omnimotion-fast" / "pseudo_depth.npy"), TIMES[1]
    panels({f"frame {t}": frames[t], "its pseudo-depth": nearness[t]})
    save("model")

    tracks = everypoint.load_tracks(results / "tracks" / "omnimotion-fast" / "tracks.npz")
    colours = plt.get_cmap("rainbow")(np.linspace(0, 1, tracks.xy.shape[1]))
    for t, axis in zip(TIMES, panels({f"frame {t}": frames[t] for t in TIMES}), strict=True):
        fill = colours * tracks.visible[t, :, None]
        axis.scatter(*tracks.xy[t].T, s=9, facecolors=fill, edgecolors=colours, linewidths=0.6)
    save("tracks")


if __name__ == "__main__":
    bikes = Path(sys.argv[1] if sys.argv[1:] else "demo/results") / "bikes"
    video = np.load(bikes / "frames" / "frames.npy")
    draw_matches(video[list(PAIR)])
    draw_model(bikes, video)
