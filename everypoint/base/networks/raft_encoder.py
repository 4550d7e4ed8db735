"""RAFT's encoder: residual stages that reduce an image to 1/8 of its size, for matching features and for context.

Both flows and features use it. Parameters are named as in torchvision, whose files load directly; :func:`encoder_names`
translates those of the authors. We do not import torchvision, because that takes longer than importing torch.

Source: Teed and Deng, RAFT: Recurrent All-Pairs Field Transforms for Optical Flow, ECCV 2020, section 3.1 and appendix.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.nn.utils.fusion import fuse_conv_bn_eval

from everypoint.base.artifacts.weights import check_fit
from everypoint.base.networks.instance_norm import InstanceNorm
from everypoint.base.numerics.reproducible import replace_linear, replace_pointwise
from everypoint.base.numerics.transfers import upload

Norm = Callable[[int], nn.Module]
ANCHOR = r"(?:fnet\.conv1|feature_encoder\.convnormrelu\.0)\.weight"  # a key of RAFT's, in both formats
STRIDE = 8  # pixels per cell
LAYERS = {False: (64, 64, 96, 128), True: (32, 32, 64, 96)}  # small -> channels of the stem and of the three stages
FEATURES = {False: 256, True: 128}  # small -> channels of the matching features
_STRIDES = (1, 2, 2)  # of the stages; the stem has stride 2


def convolution(
    inputs: int,
    outputs: int,
    size: int,
    stride: int = 1,
    norm: Norm | None = None,
    *,
    relu: bool = True,
) -> nn.Sequential:
    """A padded convolution, optionally followed by a norm and a ReLU, as modules 0, 1 and last."""
    parts: list[nn.Module] = [nn.Conv2d(inputs, outputs, size, stride, padding=(size - 1) // 2)]
    if norm is not None:
        parts.append(norm(outputs))
    if relu:
        parts.append(nn.ReLU(inplace=True))
    return nn.Sequential(*parts)


class Residual(nn.Module):
    """A block of a stage: relu(skip + convolutions). The skip has a convolution if the size changes.

    Args:
        convolutions: (inputs, outputs, size, stride) of each convolution.
        norm: the norm after each convolution.
    """

    def __init__(self, convolutions: Sequence[tuple[int, int, int, int]], norm: Norm | None) -> None:
        super().__init__()
        self._count = len(convolutions)
        for k, (inputs, outputs, size, stride) in enumerate(convolutions, 1):
            setattr(self, f"convnormrelu{k}", convolution(inputs, outputs, size, stride, norm))
        stride = max(stride for *_, stride in convolutions)
        first, last = convolutions[0][0], convolutions[-1][1]
        self.downsample = nn.Identity() if stride == 1 else convolution(first, last, 1, stride, norm, relu=False)

    def forward(self, x: Tensor) -> Tensor:
        """Map [B, C, H, W] to [B, D, H / stride, W / stride]. For inference: it works in place."""
        y = x
        for k in range(1, self._count + 1):
            y = getattr(self, f"convnormrelu{k}")(y)
        y += self.downsample(x)
        return y.relu_()


def plain_block(inputs: int, outputs: int, stride: int, norm: Norm | None) -> Residual:
    """A block of the large network: two 3x3 convolutions."""
    return Residual([(inputs, outputs, 3, stride), (outputs, outputs, 3, 1)], norm)


def bottleneck_block(inputs: int, outputs: int, stride: int, norm: Norm | None) -> Residual:
    """A block of the small network: a 3x3 convolution with a quarter of the channels, between two 1x1 convolutions."""
    inner = outputs // 4
    return Residual([(inputs, inner, 1, 1), (inner, inner, 3, stride), (inner, outputs, 1, 1)], norm)


class ResidualEncoder(nn.Module):
    """Map images [B, 3, H, W] in [-1, 1] to [B, outputs, H / 8, W / 8]. H and W must be multiples of 8.

    Args:
        small: whether to build the small network.
        outputs: channels of the result.
        norm: the norm after every convolution except the last.
    """

    def __init__(self, *, small: bool, outputs: int, norm: Norm | None) -> None:
        super().__init__()
        stem, *stages = LAYERS[small]
        block = bottleneck_block if small else plain_block
        self.convnormrelu = convolution(3, stem, 7, 2, norm)
        for index, (inputs, channels, stride) in enumerate(zip((stem, *stages), stages, _STRIDES, strict=False), 1):
            blocks = block(inputs, channels, stride, norm), block(channels, channels, 1, norm)
            setattr(self, f"layer{index}", nn.Sequential(*blocks))
        self.conv = nn.Conv2d(stages[-1], outputs, 1)

    def blocks(self) -> list[Residual]:
        """The blocks of all stages, in order."""
        return [*self.layer1, *self.layer2, *self.layer3]

    def forward(self, images: Tensor) -> Tensor:
        x = self.convnormrelu(images)
        for block in self.blocks():  # one by one, so that no map outlives its use
            x = block(x)
        return self.conv(x)


def feature_encoder(*, small: bool) -> ResidualEncoder:
    """The encoder for matching features, with instance norm."""
    return ResidualEncoder(small=small, outputs=FEATURES[small], norm=lambda _: InstanceNorm())


def to_network_range(frame: np.ndarray, device: torch.device | str = "cpu") -> Tensor:
    """Convert a frame uint8 [H, W, 3] RGB to float32 [3, H, W] in [-1, 1]."""
    image = upload(np.array(frame), device)  # a copy: memory-mapped frames are read-only
    return image.permute(2, 0, 1).float() / 127.5 - 1


def resize_image(image: Tensor, size: tuple[int, int]) -> Tensor:
    """Resize an image [C, H, W], with antialiasing if it shrinks."""
    if tuple(image.shape[-2:]) == tuple(size):
        return image
    return F.interpolate(image[None], size=size, mode="bilinear", align_corners=False, antialias=True)[0]


def fold_norms(network: nn.Module) -> None:
    """Merge batch norms into the convolutions before them, for inference, in place."""
    for name, child in network.named_children():
        if isinstance(child, nn.Sequential) and len(child) > 1 and isinstance(child[1], nn.BatchNorm2d):
            folded = fuse_conv_bn_eval(child[0].eval(), child[1].eval())
            setattr(network, name, nn.Sequential(folded, *child[2:]))
        else:
            fold_norms(child)


def encoder_names(*, small: bool) -> Iterator[tuple[str, str]]:
    """Yield (name in the authors' files, name here) for the modules of an encoder."""
    yield "conv1", "convnormrelu.0"
    yield "norm1", "convnormrelu.1"
    yield "conv2", "conv"
    for block in (f"layer{layer}.{index}" for layer in (1, 2, 3) for index in (0, 1)):
        for k in (1, 2, 3) if small else (1, 2):
            yield f"{block}.conv{k}", f"{block}.convnormrelu{k}.0"
            yield f"{block}.norm{k}", f"{block}.convnormrelu{k}.1"
        for part in (0, 1):
            yield f"{block}.downsample.{part}", f"{block}.downsample.{part}"


def shapes_of(network: nn.Module) -> dict[str, tuple[int, ...]]:
    """Shape of every tensor in a network's state, by key."""
    return {key: tuple(tensor.shape) for key, tensor in network.state_dict().items()}


def loaded[Network: nn.Module](network: Network, state: Mapping[str, Tensor], path: object, name: str) -> Network:
    """A network with the weights of a file, for inference; raises :class:`AssetError` unless they fit exactly."""
    check_fit(state, shapes_of(network), str(path), name)
    network.load_state_dict(state, assign=True)
    replace_linear(network.float())
    replace_pointwise(network)
    return network.requires_grad_(False).eval()
