"""AllTracker's forward pass as published, transcribed step by step: what everypoint's is measured and tested against.

Maps are [S, C, h, w]. All frames of a window are worked on at once, with the correlations of all their cells at five
levels, and every iteration upsamples its result. Never imported by the package.
"""

import torch
import torch.nn.functional as F
from torch import Tensor

LENGTH, LEVELS, RADIUS = 16, 5, 4
MEAN, SPREAD = (0.485, 0.456, 0.406), (0.229, 0.224, 0.225)


class Published:
    """The full network; ``state`` has the published keys."""

    def __init__(self, state: dict[str, Tensor]) -> None:
        self.state = state

    @torch.no_grad()
    def forward(self, video: Tensor, iterations: int = 4) -> tuple[Tensor, Tensor]:
        """Flow [T, 2, H, W] in px and visibility with confidence [T, 2, H, W] from frame 0 of [T, 3, H, W] to each.

        T is at least 3, and both sides are multiples of 64, at least 128.
        """
        count = len(video)
        starts = [0]
        while starts[-1] + LENGTH < count:
            starts.append(starts[-1] + LENGTH // 2)
        video = torch.cat([video, video[-1:].expand(starts[-1] + LENGTH - count, -1, -1, -1)])
        mean, spread = (video.new_tensor(of)[:, None, None] for of in (MEAN, SPREAD))
        features = self.features((video / 255 - mean) / spread)
        h, w = features.shape[-2:]
        coarse = features.new_zeros(len(video), 4, h, w)
        fine = features.new_zeros(len(video), 4, 8 * h, 8 * w)
        for start in starts:
            frames = slice(start, start + LENGTH)
            coarse[frames], fine[frames] = self.window(features[0], features[frames], coarse[frames], iterations)
            coarse[start + LENGTH :] = coarse[start + LENGTH - 1]
        return fine[:count, :2], fine[:count, 2:]

    def features(self, images: Tensor) -> Tensor:
        """ConvNeXt's first stages at 1/8 of the size, [S, 256, h, w]."""
        x = self.norm("cnn.features.0.1", self.conv("cnn.features.0.0", images, stride=4))
        x = self.blocks(1, 3, x)
        x = self.conv("cnn.features.2.1", self.norm("cnn.features.2.0", x), stride=2)
        x = self.blocks(3, 3, x)
        x = self.conv("cnn.features.4.1", self.norm("cnn.features.4.0", x), padding=2, dilation=2)
        return self.conv("dot_conv", self.blocks(5, 9, x))

    def window(self, anchor: Tensor, targets: Tensor, coarse: Tensor, iterations: int) -> tuple[Tensor, Tensor]:
        """Refine the flow and the logits [S, 4, h, w]; returns them and the upsampled result [S, 4, 8h, 8w]."""
        source = anchor[None].repeat(len(targets), 1, 1, 1)
        volumes = self.volumes(source, targets)
        hidden, context = source.chunk(2, 1)
        context = context + self.state["time_emb"][0, :, :, None, None].to(source.dtype)
        flow, logits = coarse.chunk(2, 1)
        for _ in range(iterations):
            hidden = self.update(hidden, context, self.look_up(volumes, flow), flow, logits)
            flow = flow + self.head("flow_head", hidden)
            logits = logits + self.head("visconf_head", hidden)
            weights = 0.25 * self.head("upsample_weight", hidden, padding=0)
            fine = torch.cat([upsample(flow, weights), upsample(logits, weights).sigmoid()], 1)
        return torch.cat([flow, logits], 1), fine

    def volumes(self, source: Tensor, targets: Tensor) -> list[Tensor]:
        """Correlations of all cells with all cells, [S * h * w, 1, h', w'] at each level."""
        count, channels, h, w = source.shape
        found = []
        for _ in range(LEVELS):
            size = targets.shape[-2:]
            volume = source.flatten(2).transpose(1, 2) @ targets.flatten(2) / channels**0.5
            found.append(volume.reshape(count * h * w, 1, *size))
            targets = F.interpolate(targets, (size[0] // 2, size[1] // 2), mode="area")
        return found

    def look_up(self, volumes: list[Tensor], flow: Tensor) -> Tensor:
        """Correlations [S, 405, h, w] around the cells that the flow leads to."""
        count, _, h, w = flow.shape
        y, x = torch.meshgrid(*(torch.arange(side, dtype=flow.dtype) for side in (h, w)), indexing="ij")
        there = (torch.stack([x, y]) + flow).permute(0, 2, 3, 1).reshape(-1, 1, 1, 2)
        steps = torch.arange(-RADIUS, RADIUS + 1, dtype=flow.dtype)
        steps = torch.stack(torch.meshgrid(steps, steps, indexing="ij"), -1)  # the slow index moves x
        found = []
        for level, volume in enumerate(volumes):
            size = flow.new_tensor([max(side - 1, 1) for side in reversed(volume.shape[-2:])])
            places = 2 * (there / 2**level + steps) / size - 1
            values = F.grid_sample(volume, places, align_corners=True, padding_mode="border")
            found.append(values.view(count, h, w, -1))
        return torch.cat(found, -1).permute(0, 3, 1, 2).contiguous()

    def update(self, hidden: Tensor, context: Tensor, correlations: Tensor, flow: Tensor, logits: Tensor) -> Tensor:
        """The next hidden state [S, 128, h, w]."""
        block, motion = "update_block", "update_block.motion_encoder"
        looked_up = self.conv(f"{motion}.convc1", correlations).relu()
        looked_up = self.conv(f"{motion}.convc2", looked_up, padding=1).relu()
        moved = self.conv(f"{motion}.convf1", flow, padding=2).relu()
        moved = self.conv(f"{motion}.convf2", moved, padding=1).relu()
        joined = self.conv(f"{motion}.conv", torch.cat([looked_up, moved], 1), padding=1).relu()
        x = self.conv(f"{block}.compressor", torch.cat([hidden, context, joined, flow, logits], 1))
        for number in range(6):
            x = (self.space if number % 2 else self.time)(f"{block}.refine.{number}", x)
        return self.conv(f"{block}.final_conv", x)

    def space(self, name: str, x: Tensor) -> Tensor:
        """ConvNeXt's block."""
        y = self.conv(f"{name}.block.0", x, padding=3, groups=x.shape[1])
        y = F.gelu(self.linear(f"{name}.block.3", self.norm(f"{name}.block.2", y).permute(0, 2, 3, 1)))
        return x + self.state[f"{name}.layer_scale"] * self.linear(f"{name}.block.5", y).permute(0, 3, 1, 2)

    def time(self, name: str, x: Tensor) -> Tensor:
        """Attention along time, cell by cell."""
        count, channels, h, w = x.shape
        rows = x.permute(2, 3, 0, 1).reshape(h * w, count, channels)
        normal = F.layer_norm(rows, (channels,), eps=1e-6)
        q, (k, v) = (
            self.linear(f"{name}.block.attn.to_q", normal),
            self.linear(f"{name}.block.attn.to_kv", normal).chunk(2, -1),
        )
        q, k, v = (each.reshape(h * w, count, 8, -1).transpose(1, 2) for each in (q, k, v))
        mixed = F.scaled_dot_product_attention(q, k, v).transpose(1, 2).reshape(h * w, count, channels)
        y = rows + self.linear(f"{name}.block.attn.to_out", mixed)
        wide = self.linear(f"{name}.block.mlp.fc1", F.layer_norm(y, (channels,), eps=1e-6))
        y = y + self.linear(f"{name}.block.mlp.fc2", F.gelu(wide, approximate="tanh"))
        rows = rows + self.state[f"{name}.layer_scale"][:, 0] * y
        return rows.view(h, w, count, channels).permute(2, 3, 0, 1).contiguous()

    def blocks(self, stage: int, count: int, x: Tensor) -> Tensor:
        for number in range(count):
            x = self.space(f"cnn.features.{stage}.{number}", x)
        return x

    def head(self, name: str, hidden: Tensor, padding: int = 1) -> Tensor:
        return self.conv(f"{name}.2", self.conv(f"{name}.0", hidden, padding=1).relu(), padding=padding)

    def conv(self, name: str, x: Tensor, **options: int) -> Tensor:
        return F.conv2d(x, self.state[f"{name}.weight"], self.state[f"{name}.bias"], **options)

    def linear(self, name: str, x: Tensor) -> Tensor:
        return F.linear(x, self.state[f"{name}.weight"], self.state[f"{name}.bias"])

    def norm(self, name: str, x: Tensor) -> Tensor:
        """Layer norm over the channels of each cell."""
        weight, bias = self.state[f"{name}.weight"], self.state[f"{name}.bias"]
        return F.layer_norm(x.permute(0, 2, 3, 1), weight.shape, weight, bias, 1e-6).permute(0, 3, 1, 2)


def upsample(values: Tensor, weights: Tensor) -> Tensor:
    """Each pixel of [S, 2, 8h, 8w] as a mean of the nine cells around it."""
    count, channels, h, w = values.shape
    weights = weights.view(count, 1, 9, 8, 8, h, w).softmax(2)
    around = F.unfold(8 * values, 3, padding=1).view(count, channels, 9, 1, 1, h, w)
    return (weights * around).sum(2).permute(0, 1, 4, 2, 5, 3).reshape(count, channels, 8 * h, 8 * w)
