"""Trains the live tracker's descriptors: a point of one crop must find its own position in a crop of another frame."""

from collections.abc import Sequence

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.geometry import inside_mask
from everypoint.trackers.live.descriptors import CONTRAST, FINE, GREY, LAYERS, OUTPUTS, SHARPNESS
from training.live import augment
from training.live.augment import Video
from training.simulation.parts import log_uniform

CROP, PAIRS, POINTS = 96, 8, 48  # px of a crop, pairs of crops per step, and points per pair
FINE_WEIGHT = 0.4  # of the loss of the fine channels alone, which must tell a thin thing from its background
LEARNING_RATE = 6e-3


class TrainedEncoder(nn.Module):
    """``Encoder`` in torch, with batch normalisation."""

    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.ModuleList(
            nn.Sequential(nn.Conv2d(inputs, outputs, 2 + stride, stride, 1, bias=False), nn.BatchNorm2d(outputs))
            for inputs, outputs, stride in LAYERS.values()
        )

    def forward(self, frames: Tensor) -> Tensor:
        """Descriptors [B, 48, H / 4, W / 4] of frames uint8 [B, H, W, 3]."""
        shared = self._through(((frames - GREY) / CONTRAST).permute(0, 3, 1, 2), "half", "quarter")
        context = F.interpolate(self._through(shared, "eighth", "deep", "context"), scale_factor=2, mode="bilinear")
        return torch.cat([self._through(shared, "fine"), context], 1)

    def _through(self, x: Tensor, *names: str) -> Tensor:
        for name in names:
            x = self.layers[list(LAYERS).index(name)](x)
            x = x if name in OUTPUTS else x.relu_()
        return x

    def weights(self) -> dict[str, np.ndarray]:
        """The weights for ``Encoder``, with the normalisation folded in."""
        return {
            f"{name}.{part}": value.contiguous().numpy()
            for name, layer in zip(LAYERS, self.eval().layers, strict=True)
            for part, value in nn.utils.fuse_conv_bn_eval(*layer).state_dict().items()
        }


def crops_of(video: Video, random: np.random.Generator) -> Video:
    """Two crops around one point, from different frames. They differ a little in scale, angle, light and sharpness."""
    while not (shown := (pair := video.at(random.integers(len(video.frames), size=2))).visible.all(0)).any():
        pass
    degrees, zoom = random.uniform(0, 360) * (random.random() < 0.5), log_uniform(random, 0.8, 1.3)
    matrices = [
        augment.similarity(
            centre, random.uniform(0.35, 0.65, 2) * CROP, random.normal(degrees, 7), zoom * random.lognormal(0, 0.11)
        )
        for centre in pair.xy[:, random.choice(np.flatnonzero(shown))]
    ]
    crops = augment.mirrored(augment.warped(pair, np.array(matrices), (CROP, CROP)), random)
    for frame in crops.frames:
        if random.random() < 0.3:
            frame[:] = cv2.blur(frame, random.choice([1, 3], 2))
        gains = random.lognormal(0, 0.1) * random.lognormal(0, 0.015, 3)
        frame[:] = cv2.transform(frame, np.column_stack([np.diag(gains), np.full(3, random.normal(0, 4))]))
    return crops


def layered(front: Video, back: Video, random: np.random.Generator) -> Video:
    """Paste an elliptical region of ``front`` over ``back``. Both videos have two frames.

    The ellipse moves with the points of ``front``, so the background changes near its outline.
    """
    shown = front.visible.all(0)
    if shown.sum() < 4:
        return back
    motion = cv2.estimateAffinePartial2D(*np.ascontiguousarray(front.xy[:, shown], np.float32))[0]
    if motion is None:
        return back
    axes = log_uniform(random, 6, 50), log_uniform(random, 10, 140)
    ellipse = random.choice(front.xy[0, shown]).tolist(), axes, random.uniform(0, 180)
    mask = cv2.ellipse(np.zeros((CROP, CROP), np.uint8), ellipse, 255, -1, cv2.LINE_AA) / np.float32(255)
    frames, visible = [], []
    for k, opacity in enumerate((mask, cv2.warpAffine(mask, motion, (CROP, CROP)))):
        frames.append(cv2.blendLinear(front.frames[k], back.frames[k], opacity, 1 - opacity))
        on_front, behind = (inside_mask(of.xy[k], opacity > 0.5, of.size) for of in (front, back))
        is_drawn = random.random(len(behind)) < 0.7  # leaves more of the samples to the front
        visible.append(np.r_[front.visible[k] & on_front, back.visible[k] & ~behind & is_drawn])
    return Video(np.array(frames), np.concatenate([front.xy, back.xy], 1), np.array(visible))


def batch_of(videos: Sequence[Video], random: np.random.Generator) -> list[Tensor]:
    """Crops [2, B, S, S, 3], points [2, B, P, 2] in both of them, and which of these exist [2, B, P]."""
    pairs, samples = [crops_of(videos[k], random) for k in random.integers(len(videos), size=PAIRS)], []
    for k, pair in enumerate(pairs):
        frames, xy, visible = layered(pairs[k - 1], pair, random) if random.random() < 0.5 else pair
        chosen = np.argsort(random.random(xy.shape[1]) - visible.all(0))[:POINTS]
        samples.append((frames, xy[:, chosen].astype(np.float32), visible[:, chosen]))
    return [torch.from_numpy(np.stack(of, 1)) for of in zip(*samples, strict=True)]


def matching_loss(maps: Tensor, xy: Tensor, valid: Tensor) -> Tensor:
    """The cross-entropy of each point's true position among the cells of the other crop, and of an unrelated one."""
    maps = maps * maps.square().sum(1, keepdim=True).add(1e-9).rsqrt()
    grid = (2 * xy / CROP - 1).flatten(0, 1)[:, None]
    own = F.grid_sample(maps, grid, padding_mode="border", align_corners=False)[:, :, 0].mT
    sought = SHARPNESS * F.normalize(own, dim=-1).roll(PAIRS, 0)  # each in the other crop of its pair
    unrelated = maps[:, :, ::2, ::2].roll(3, 0)
    total = sum((sought @ of.flatten(2)).exp().sum(-1) * weight for of, weight in ((maps, 1), (unrelated, 4)))
    return (total.log() - (sought * own).sum(-1))[valid.repeat(2, 1)].mean()


def train_encoder(videos: Sequence[Video], steps: int, seed: int = 0) -> dict[str, np.ndarray]:
    """The weights of an encoder that is trained on videos of about the working size."""
    torch.manual_seed(seed)
    encoder, random = TrainedEncoder().to(memory_format=torch.channels_last), np.random.default_rng(seed)
    optimiser = torch.optim.AdamW(encoder.parameters(), weight_decay=0.05, fused=True)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimiser, LEARNING_RATE, total_steps=steps, pct_start=0.05)
    losses = []
    for step in range(1, steps + 1):
        frames, xy, visible = batch_of(videos, random)
        maps, valid = encoder(frames.flatten(0, 1)), visible.all(0)
        loss = matching_loss(maps, xy, valid) + FINE_WEIGHT * matching_loss(maps[:, FINE], xy, valid)
        optimiser.zero_grad()
        loss.backward()
        optimiser.step()
        schedule.step()
        losses.append(loss.item())
        if step % 250 == 0:
            print(f"descriptors: step {step}, loss {np.mean(losses[-250:]):.3f}", flush=True)
    return encoder.weights()
