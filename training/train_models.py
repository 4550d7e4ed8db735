"""Fits fast motion models to training videos. From these, it fits their regressions and stores their examples."""

import functools

import cv2

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.data.video.views import enlarged
from everypoint.geometry import queries_to_index
from everypoint.motion.files import load_model
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.selection import ModelSelection
from everypoint.motion.inference.visibility import VisibilityVote
from everypoint.trackers.confidence import regression
from everypoint.trackers.track_inputs import TrackInputs
from training import example_files, model_calibration, videos
from training.example_files import FLOAT32, Use
from training.jobs import Job
from training.model_calibration import Fitted
from training.videos import Case

USES = {
    "puppets": Use(5, 8, 1, held_out=1),
    "crowd": Use(2, 8, 2, held_out=1),
    "large": Use(2, 7, 1),
    "footage": Use(3, 8, 2, held_out=1),
    "workshop": Use(2, 6, 1),
    "table": Use(1, 6, 1),
    "scene": Use(1, 4, 1),
    "things": Use(2, 3, 5),
}
FIRST_SEED = 501  # beyond those of quick's examples
PRESETS = ("motion-model", "cadex-fast", "motion-model")  # by turns; only motion-model is refined


def train_models(job: Job) -> None:
    """Fit temporary models, write the regressions that they give, and list their examples."""
    names = example_files.names_of(job, USES, FIRST_SEED)
    job.map(functools.partial(fit_model, job), names)
    models, stored = {name: load(job, name) for name in names}, dict[str, regression.Weights]()
    lattices = [model for name, model in models.items() if preset_of(name) == PRESETS[0]]
    for kind, weights in model_calibration.refit(list(models.values()), lattices):
        stored[kind] = stored.get(kind, {}) | weights
        atomic.write_json(job.work / regression.WEIGHTS.name, stored)  # later fits and the examples track with these
        regression.weights_of.cache_clear()
    for name, model in models.items():
        store_examples(job, name, model)
    atomic.write_json(job.output, {"regressions": stored, "examples": example_files.listing(job, USES, FIRST_SEED)})


def preset_of(name: str) -> str:
    """The preset that is fitted to a video."""
    return PRESETS[int(name.partition(".")[2]) % len(PRESETS)]


def fit_model(job: Job, name: str) -> None:
    """Store a video and its model, unless they are stored. DINOv2 is left out, since its regression comes later."""
    if (path := job.work / f"{name}.pt").exists():
        return
    cv2.setNumThreads(1)
    case = videos.case_of(name)
    atomic.save_npz(job.work / f"{name}.npz", **case._asdict())
    options = {"features": FLOAT32, "semantic": None}
    everypoint.fit(case.frames, preset_of(name), "cpu", options=options, seed=job.seed, on_cut="ignore").save(path)
    print(f"fitted {name}", flush=True)


def load(job: Job, name: str) -> Fitted:
    """What :func:`fit_model` has stored."""
    case, model = Case(**atomic.load_npz(job.work / f"{name}.npz")), load_model(job.work / f"{name}.pt", "cpu")
    model.restore_luma(case.frames)
    inputs, tracks = TrackInputs(enlarged(case.frames, model.frame_size)[:]), model.long_tracks
    queries = queries_to_index(case.queries, case.frames.shape[1:3], model.frame_size)
    selection = ModelSelection(tracks, inputs, case.frames)
    truth = example_files.truth_at(case, model.frame_size)
    return Fitted(case, queries, truth, inputs, ConfidenceEstimator(model, tracks), selection)


def store_examples(job: Job, name: str, model: Fitted) -> None:
    """Store the examples of a model alone, and of the same after its refinement."""
    vote = VisibilityVote(model.alone, model.selection, model.inputs)
    proposals = {"alone": vote.propose(model.queries, model.alone.track(model.queries))}
    if preset_of(name) == PRESETS[0]:
        proposals["refined"] = model.refined().propose(model.queries)
    for variant, proposal in proposals.items():
        for store in (example_files.store_on_keys, example_files.store_disputed):
            store(job.work / f"{name}.{variant}", model.case, model.size, proposal, model.selection.rater)
