"""One training step of OmniMotion and of each thesis, with fixed weights and a fixed batch, in float64.

The batches avoid the differences that docs/methods.md lists. The models with rays get a single pair, because the
authors' smoothness terms also compare points of different pairs. Each match of ``omnimotion-depth`` ends at the pixel
where it starts, because its author reads both depths at the first pixel.
"""

import torch

from benchmarks.common.problem import problem
from everypoint.config.presets import load_preset
from everypoint.motion.fit import prepare
from everypoint.motion.omnimotion.training import Given
from everypoint.motion.training.batches import Batch
from tests.unit.motion.omnimotion.compare_omnimotion import set_apart

FRAMES, SIZE, POINTS, SAMPLES = 8, (32, 40), 12, 10
STEPS = {"omnimotion": (2_000, 55_000), "omnimotion-lite": (2_000, 55_000), "omnimotion-depth": (2_000,)}
PAIRS = {"omnimotion": [(2, 5)], "omnimotion-lite": [(2, 5)], "omnimotion-depth": [(2, 5), (4, 1)]}
PUBLISHED = {  # the options that give the authors' networks
    "omnimotion": {"nvp": {"affine": "large"}, "field": {"samples": SAMPLES}},
    "omnimotion-lite": {"nvp": {"affine": "large"}, "field": {"samples": SAMPLES, "damp_waves": False}},
    "omnimotion-depth": {"nvp": {"affine": "large"}},
}


def pattern(*shape, phase=0.0):
    """Numbers in -1..1 that need no random generator."""
    return torch.sin(torch.arange(torch.Size(shape).numel(), dtype=torch.float64) * 1.7 + phase).reshape(shape)


def case(name, step):
    """The trainer of a preset as it is before a step, and what that step has drawn."""
    pairs = torch.tensor(PAIRS[name])
    model = PUBLISHED[name] | {"sampler": {"pairs": len(pairs), "points": POINTS}}
    images, matches = problem(FRAMES, SIZE, per_pair=40)
    trainer = prepare(matches, load_preset(name, {name: {"model": model}}), "cpu", 0, images)
    trainer.model.double()
    set_apart(trainer.model.bijection)
    trainer.before(step)

    count = len(pairs) * POINTS
    i, j = pairs.repeat_interleave(POINTS, 0).T
    xy = torch.stack([20 + 15 * pattern(count), 16 + 12 * pattern(count, phase=1.0)], -1).round()
    rows, never = torch.arange(count), torch.zeros(count, dtype=torch.bool)
    if name == "omnimotion-depth":
        trainer.prior = 1 + 0.3 * pattern(FRAMES, *SIZE)
        trainer.model.set_depth(trainer.prior + 0.1 * pattern(FRAMES, *SIZE, phase=2.0))
        return trainer, Batch(rows, i, j, xy, xy, torch.ones(count).double(), never, never)
    trainer.images = (127 + 120 * pattern(FRAMES, *SIZE, 3)).byte()
    batch = Batch(rows, i, j, xy, xy + 2 * pattern(count, 2), 0.6 + 0.3 * pattern(count), never, never)
    return trainer, Given(batch, 0.5 + 0.5 * pattern(count, SAMPLES))


def gradient_summary(trainer, loss):
    """The norm of the gradient in each of the optimiser's groups, and its product with a pattern; 0 where frozen."""
    summary = []
    for group in trainer.optimizer.groups:
        learning = [parameter for parameter in group if parameter.requires_grad]
        parts = torch.autograd.grad(loss, learning, retain_graph=True) if learning else [torch.zeros(1).double()]
        gradient = torch.cat([part.flatten() for part in parts])
        summary += [float(gradient.norm()), float(gradient @ pattern(len(gradient)))]
    return summary
