"""Inputs on which PIPs++'s own training step and test scripts were run, with the synthetic weights of ``weights``."""

import copy
import pickle

import numpy as np
import torch

from everypoint.config.pips_training import PipsTestOptions
from everypoint.data.scenes.heads import write_heads
from everypoint.data.scenes.odyssey import write_odyssey
from everypoint.pips_training.data.benchmarks import videos_of
from everypoint.pips_training.testing import COLUMNS, measure_sequence
from everypoint.pips_training.train_data import Batch
from everypoint.pips_training.trainer import PipsTrainer
from everypoint.trackers.trained.pips.network import PipsInference
from tests.unit.trackers.trained.pips.made import Sliding, options
from tests.unit.trackers.trained.pips.weights import formula_network

FRAMES = 8
TEST = {"size": (128, 160), "window": 5, "iterations": 2, "points": 12, "compat": True}
TRAINING = options(steps=900, batch=1, iterations=3)


def training_batch():
    """One clip, in which a position is invalid and the tracks start off their truth."""
    clip = Sliding(frames=6).sample(1, 0)
    rgb, truth, visible, valid = (torch.from_numpy(part.copy())[None] for part in clip[:4])
    valid[0, 3, 1] = 0
    return Batch(rgb, truth, visible, valid, truth + torch.arange(6.0)[None, :, None, None] * torch.tensor([1.5, -1]))


def step_summary(loss, network):
    """The loss, and for the encoder and the refiner the norms of the clipped gradient and of the weights' change."""
    summary, before = [loss], dict(formula_network().named_parameters())
    for part in ("fnet", "delta_block"):
        own = {name: of for name, of in network.named_parameters() if name.startswith(part) and of.grad is not None}
        gradient = torch.cat([of.grad.flatten() for of in own.values()])
        change = torch.cat([(of - before[name]).detach().flatten() for name, of in own.items()])
        summary += [float(gradient.double().norm()), float(change.double().norm())]
    return summary


def our_step():
    trainer = PipsTrainer(copy.deepcopy(formula_network()), TRAINING, torch.device("cpu"))
    return step_summary(trainer.step(iter([training_batch()])).loss, trainer.network)


def write_test_set(name, folder):
    """A data set of one video. The authors' loaders assume the frame sizes of the real ones."""
    if name == "odyssey":
        write_odyssey(folder, 1, FRAMES, (540, 960), points=64, layout="v1.0")
        (folder / "train").rename(folder / "test")
    elif name == "crohd":
        write_heads(folder, 1, FRAMES, (1080, 1920))
    else:
        clip = Sliding(frames=FRAMES, points=12, size=(96, 144)).sample(2, 0)
        occluded = np.arange(12 * FRAMES).reshape(12, FRAMES) % 7 == 3
        points = (clip.trajs.swapaxes(0, 1) / (144, 96)).astype(np.float32)
        video = {"video": clip.rgb.transpose(0, 2, 3, 1), "points": points, "occluded": occluded}
        (folder / "tapvid_davis.pkl").write_bytes(pickle.dumps({"sliding": video}))


def our_scores(name, folder):
    """d_avg, survival and median error of the first video."""
    chosen = PipsTestOptions(**TEST, tapvid=str(folder / "tapvid_davis.pkl"), odyssey=str(folder), crohd=str(folder))
    videos = videos_of(name, chosen)
    scores = measure_sequence(PipsInference(formula_network(), torch.device("cpu")), next(videos), chosen)
    return [scores[column] for column in COLUMNS]
