"""How much the fast motion models depend on their seed, and whether a fit diverges.

    python benchmarks/accuracy/seeds.py [--presets cadex-fast] [--clips judo hammer-0] [--seeds 5]

It prints the AJ of each seed on whole DAVIS clips and simulated robots. Each seed has its own long tracks, unless
``--shared-tracks`` is given. All 48 fits take about two hours of one core. They stay in benchmarks/out/seeds, so a
stopped run resumes.
"""

import argparse

import numpy as np

import everypoint
from benchmarks.accuracy import clips
from benchmarks.accuracy.scores import Comparison, tapvid
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import ROOT, markdown, provenance
from benchmarks.workflow.digests import package_digest
from benchmarks.workflow.suites import Clips

WHOLE = Clips(source="whole", names=["india", "judo", "camel", "bmx-trees"], size=(256, 256))
ROBOTS = Clips(source="robots", names=["bin-picking-0", "cubes-0", "hammer-0", "wrist-0"])
SUITE_OF = {name: suite for suite in (WHOLE, ROBOTS) for name in suite.names}
WORK = ROOT / "benchmarks" / "out" / "seeds" / package_digest()


def fit_seeds(name: str, preset: str, seeds: int, *, shared_tracks: bool) -> tuple[list[float], int]:
    """The AJ of each seed on one clip, and how many of the fits have had to recover from a collapse."""
    video, labels = clips.load(SUITE_OF[name], name)
    frames, scores, collapsed = clips.frames_of(video), [], 0
    options = {"long_tracks": {"seed": 0}} if shared_tracks else {}
    for seed in range(seeds):
        model = everypoint.fit(frames, preset, options=options, folder=WORK / name, seed=seed)
        found = model.track(labels.queries)
        scores.append(tapvid(Comparison(labels, found.xy, found.visible, found.confidence))["aj"])
        collapsed += any("collapsed" in sentence for sentence in model.network.warnings or ())
    return scores, collapsed


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--presets", nargs="+", default=["omnimotion-fast", "cadex-fast"])
    parser.add_argument("--clips", nargs="+", choices=SUITE_OF, default=list(SUITE_OF))
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--shared-tracks", action="store_true", help="give all seeds the long tracks of seed 0")
    arguments = parser.parse_args()
    provide_data()
    rows = []
    for preset in arguments.presets:
        for name in arguments.clips:
            scores, collapsed = fit_seeds(name, preset, arguments.seeds, shared_tracks=arguments.shared_tracks)
            each = ", ".join(f"{score:.1f}" for score in scores)
            rows.append([f"`{preset}`", name, each, f"{np.mean(scores):.1f}", f"{np.ptp(scores):.1f}", str(collapsed)])
    print(f"{provenance()}\n\n{markdown(['preset', 'clip', 'AJ by seed', 'mean', 'spread', 'collapsed'], rows)}")


if __name__ == "__main__":
    main()
