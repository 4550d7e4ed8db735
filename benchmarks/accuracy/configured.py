"""The AJ of each preset and variant of a configuration, from a run of the workflow on clips of the built data.

    python benchmarks/accuracy/configured.py experiments/omnimotion-ladder.yaml short horsejump-high dog

The query mode is strided. A stopped run resumes in benchmarks/out/configured.
"""

import argparse
import shutil
from collections.abc import Sequence
from pathlib import Path

import yaml

from benchmarks.common import davis
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import ROOT, markdown, provenance, run_workflow
from everypoint.base.artifacts import atomic
from everypoint.base.host.system import processors


def write_videos(folder: Path, source: str, names: Sequence[str]) -> None:
    """Make a new folder of videos with their annotations."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for name in names:
        if source == "short":
            frames, annotations = davis.short_clip(name)
            shutil.copytree(frames, folder / name)
            atomic.save_npz(folder / f"{name}.annotations.npz", compressed=False, **annotations)
        else:
            for file in (davis.DATA / source).glob(f"{name}.*"):
                shutil.copy2(file, folder)


def scores_table(results: Path, methods: Sequence[str], names: Sequence[str]) -> str:
    """One row per method, and one column per clip."""
    rows = []
    for method in methods:
        metrics = [atomic.read_json(results / name / "evaluate" / method / "metrics.json") for name in names]
        rows.append([f"`{method}`", *(f"{100 * of['modes']['strided']['average_jaccard']:.1f}" for of in metrics)])
    return markdown(["method", *names], rows)


def main() -> None:
    """Run the workflow, and print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("config", type=Path)
    parser.add_argument("source", choices=["short", "robots"])
    parser.add_argument("names", nargs="+", metavar="CLIP")
    parser.add_argument("--methods", nargs="+", help="instead of all")
    parser.add_argument("--max-frames", type=int)
    given = parser.parse_args()
    provide_data()
    work = ROOT / "benchmarks" / "out" / "configured" / "-".join([given.config.stem, *given.names])
    write_videos(work / "videos", given.source, given.names)
    config = yaml.safe_load(given.config.read_text("utf-8"))
    config |= {"videos": str(work / "videos"), "results": str(work / "results")}
    config["methods"] = given.methods or config.get("methods") or list(config["variants"])
    if given.max_frames:
        config["frames"] = config.get("frames", {}) | {"max_frames": given.max_frames}
    results = run_workflow(work, config, processors()).results
    print(provenance(), scores_table(results, config["methods"], given.names), sep="\n\n")


if __name__ == "__main__":
    main()
