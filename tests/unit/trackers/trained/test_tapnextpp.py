"""The example's adapter against the authors' code, with random weights. It needs tapnet; see docs/plugins.md."""

import shutil
import tomllib

import numpy as np
import pytest
import torch

import everypoint
from tests.plugins import install
from tests.shared import ROOT
from tests.unit.correspondences.flow.scenes import shifted_texture

EXAMPLE = ROOT / "examples/tapnextpp"


@pytest.mark.slow
@pytest.mark.parametrize("side", [64, 256])
def test_files_and_streams_get_the_tracks_of_the_authors_wrapper(side, tmp_path, monkeypatch):
    authors = pytest.importorskip("tapnet.tapnextpp.votsp2026.model")
    entries = tomllib.loads((EXAMPLE / "pyproject.toml").read_text())["project"]["entry-points"]["everypoint"]
    shutil.copy(EXAMPLE / "everypoint_tapnextpp.py", tmp_path)
    install(tmp_path, "everypoint_tapnextpp", entries)
    monkeypatch.syspath_prepend(tmp_path)
    torch.manual_seed(0)
    network, weights = authors.tapnext_torch.TAPNext((256, 256)).eval(), tmp_path / "weights.pt"
    for name, parameter in network.named_parameters():  # the authors leave some uninitialised
        if "ssm_block" in name or "token" in name or "pos_emb" in name:
            torch.nn.init.normal_(parameter, std=1 if "conv_1d.w" in name else 0.02)  # which carries the past
    torch.save({"state_dict": {f"tapnext.{key}": value for key, value in network.state_dict().items()}}, weights)
    frames = shifted_texture(2, (side, side), (3, 1))
    points = side * np.float32([(0.1, 0.3), (0.8, 0.4), (0.5, 0.9)])

    wrapper = authors.TAPNextPP(network, torch.device("cpu"), side)
    state = wrapper.track_frame(frames[0, ..., ::-1], points)[2]
    xy, visible, _ = wrapper.track_frame(frames[1, ..., ::-1], state=state)
    assert np.ptp(xy, axis=0).max() > 0.02  # so the positions depend on the queries

    options = {"weights": str(weights), "size": [side, side]}
    tracks = everypoint.track(
        frames, np.insert(points, 0, 0, axis=1), preset="tapnextpp", options=options, device="cpu"
    )
    stream = everypoint.Stream("tapnextpp", options=options, device="cpu")
    stream.step(frames[0])
    stream.add(points)
    streamed = stream.step(frames[1])
    weights.unlink()  # 1 GB
    np.testing.assert_allclose([tracks.xy[1], streamed.xy], [xy, xy], rtol=0, atol=1e-4)
    assert tracks.visible[1].tolist() == streamed.visible.tolist() == visible.tolist()
