"""The encoder in bytes, against the same one in float32."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from everypoint.features.raft_encoder import load_encoder
from everypoint.networks import byte_encoder
from everypoint.networks.byte_encoder import ByteEncoder
from everypoint.networks.raft_encoder import feature_encoder
from everypoint.numerics.reproducible import threads
from everypoint.scenes.presets import preset
from everypoint.scenes.render import render
from tests.shared import cached

pytestmark = pytest.mark.skipif(not byte_encoder.suits(torch.device("cpu")), reason="needs an x86 processor")


@pytest.fixture(scope="module")
def image() -> torch.Tensor:
    """Large enough that the first maps are only probed."""
    frame = render(preset("parallax", (256, 320), 2), samples=1)[0]
    return torch.from_numpy(frame.astype(np.float32) / 127.5 - 1)[None].permute(0, 3, 1, 2)


@pytest.fixture(params=["small", "large", "raft-sintel"])
def encoder(request: pytest.FixtureRequest) -> torch.nn.Module:
    if request.param == "raft-sintel":
        return load_encoder(cached(request.param))
    torch.manual_seed(0)
    return feature_encoder(small=request.param == "small").requires_grad_(False)


@torch.inference_mode()
def test_features_are_those_of_float32(encoder, image):
    """Trackers tell cosines apart that differ by 0.05 or more."""
    exact, found = encoder(image), ByteEncoder(encoder)(image)
    assert torch.cosine_similarity(found, exact).mean() > 0.98
    assert (found.norm(dim=1) / exact.norm(dim=1)).median() == pytest.approx(1, abs=0.02)


@torch.inference_mode()
def test_bits_depend_neither_on_threads_nor_on_the_image_before(encoder, image, monkeypatch):
    """Most processors give equal bits on any number of threads, so the test also looks at that number."""
    counts = set()

    def counted(real):
        return lambda *arguments: counts.add(torch.get_num_threads()) or real(*arguments)

    for name in ("qconv_prepack", "qconv_pointwise"):
        monkeypatch.setattr(torch.ops.onednn, name, counted(getattr(torch.ops.onednn, name)))
    with threads(1):
        first = ByteEncoder(encoder)(image)
    with threads(3):
        other = ByteEncoder(encoder)
        other(0.2 * image.flip(3))
        assert torch.equal(other(image), first)
        assert (counts, torch.get_num_threads()) == ({1}, 3)


@torch.inference_mode()
def test_a_black_frame_has_features(encoder, image):
    assert ByteEncoder(encoder)(torch.full_like(image, -1)).isfinite().all()


def test_other_processors_and_devices_keep_float32(monkeypatch):
    assert not byte_encoder.suits(torch.device("cuda"))
    monkeypatch.setattr("platform.machine", lambda: "arm64")
    assert not byte_encoder.suits(torch.device("cpu"))
