"""The filter gives a GPU the CPU's matches, uploads each flow once, and waits twice per source frame."""

import dataclasses
from collections import Counter

import numpy as np
import pytest

from everypoint.base.artifacts.flows import FlowPartWriter, FlowStore
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.table import build_matches
from everypoint.correspondences.filter.video import MatchVideo
from tests.fakes.cuda import fake_cuda

FRAMES, SIZE = 5, (24, 32)


def noisy_store(folder, random):
    """A slow pan, whose direct flows are often wrong over longer gaps, so that chains fill in."""
    writer = FlowPartWriter(folder, "noisy", SIZE)
    for i in range(FRAMES):
        targets = [j for j in range(FRAMES) if j != i]
        flows = [np.float32([j - i, 0]) + random.normal(0, abs(j - i) - 0.9, (*SIZE, 2)) for j in targets]
        writer.write(i, targets, np.float32(flows))
    writer.publish()
    return FlowStore([folder])


@pytest.mark.slow
@pytest.mark.parametrize(("chain", "free_bytes"), [(False, 2**30), (True, 2**30), (True, 40_000)])
def test_matches_on_a_gpu(tmp_path, monkeypatch, chain, free_bytes):
    random = np.random.default_rng(0)
    store = noisy_store(tmp_path, random)
    features = (1 + random.normal(size=(FRAMES, 3, 4, 8))).astype(np.float16)
    images, mask = random.integers(100, 120, (FRAMES, *SIZE, 3), np.uint8), random.random((FRAMES, 3, 4)) > 0.2
    options = MatchOptions(chain=chain, per_pair=100, depth_mask=True)
    expected, report = build_matches(MatchVideo(store, features, options, "cpu", images, mask), 0)
    assert report["all"]["appearance_vetoed"] > 0
    assert (report["all"]["chained"] > 0) == chain

    reads, encoded = Counter(), store.encoded
    monkeypatch.setattr(store, "encoded", lambda *pair: (reads.update([pair]), encoded(*pair))[1])
    with fake_cuda(free_bytes) as waits:
        found, on_gpu = build_matches(MatchVideo(store, features, options, "cuda", images, mask), 0)
    assert on_gpu == report
    np.testing.assert_equal(dataclasses.asdict(found), dataclasses.asdict(expected))
    assert waits == {"tolist": FRAMES, "cpu": FRAMES, "to": 1}  # the counts, the rows, and once the pixels' order
    assert (max(reads.values()) == 1) == (free_bytes == 2**30)
