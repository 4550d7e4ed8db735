"""Trains the selection on the stored examples of quick and of the models. The Snakefile runs this."""

import functools
from collections.abc import Sequence

from everypoint.trackers.selection import network
from training import example_files, selection_calibration
from training.example_files import Listed
from training.jobs import Job
from training.selection_training import train

MEMBERS, STEPS = 3, 1500
LISTINGS = ("examples.json", "models.json")


def train_selection(job: Job) -> None:
    """Write networks from several seeds, with their calibration. Print the score of each on the held-out examples."""
    files = [one for path in job.inputs if path.name in LISTINGS for one in example_files.listed(path)]
    seeds = range(MEMBERS * job.seed, MEMBERS * (job.seed + 1))
    members = job.map(functools.partial(member, files, job.scaled(STEPS)), seeds)
    held_out = [one for one in files if one.calibrates]
    calibration = selection_calibration.fit(network.Ensemble(members), held_out)
    for name, some in (*((f"seed {seed}", [one]) for seed, one in zip(seeds, members, strict=True)), ("all", members)):
        score = selection_calibration.score(network.Ensemble(some, calibration), held_out)
        print(f"{name}: AJ {100 * score:.1f} on {len(held_out)} held-out examples", flush=True)
    print(calibration, flush=True)
    network.Ensemble(members, calibration).save(job.output)


def member(files: Sequence[Listed], steps: int, seed: int) -> network.SelectionNetwork:
    """One network, which has not seen the held-out examples."""
    used = [one for one in files if one.draws and not one.is_held_out]
    return train([one.load() for one in used], [one.draws for one in used], steps, seed)
