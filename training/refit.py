"""The last rule of the Snakefile: writes weights.json, with all regressions."""

from everypoint.base.artifacts import atomic
from training import draft_calibration, example_files, semantic_calibration
from training.example_files import ON_KEYS
from training.jobs import Job


def refit_all(job: Job) -> None:
    """Add the regressions of draft and of DINOv2's matches to those of the models."""
    inputs = {path.name: path for path in job.inputs}
    files = example_files.listed(inputs["examples.json"])
    searched = [one for one in files if one.video in semantic_calibration.VIDEOS and ON_KEYS in one.path.name]
    weights = {
        "draft": draft_calibration.fit(job.map(draft_calibration.observe, job.some(draft_calibration.VIDEOS))),
        "semantic": semantic_calibration.fit(job.map(semantic_calibration.observe, searched)),
    }
    atomic.write_json(job.output, weights | atomic.read_json(inputs["models.json"])["regressions"])
