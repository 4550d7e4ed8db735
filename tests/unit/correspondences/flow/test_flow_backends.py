"""The back-ends behind the protocol: known motions, sizes, repeatability, bounded cache."""

import subprocess
import sys
from unittest.mock import Mock

import cv2
import numpy as np
import pytest
import torch

from everypoint.base.artifacts.flows import decode_flow, encode_flow
from everypoint.base.networks.raft_encoder import resize_image
from everypoint.base.numerics.reproducible import threads
from everypoint.config.flow import Dis, Raft
from everypoint.correspondences.flow import dis, on_device
from everypoint.correspondences.flow.base import GroupedFlows
from everypoint.correspondences.flow.dis import DisBackend
from everypoint.correspondences.flow.raft import backend as raft
from everypoint.correspondences.flow.raft.backend import RaftBackend, RaftSession, padding
from everypoint.correspondences.flow.raft.network import FrameCode, RaftNetwork
from everypoint.errors import AssetError
from tests.shared import ROOT, shared
from tests.unit.correspondences.flow.scenes import SHIFT, interior, shifted_texture
from tests.unit.correspondences.flow.weights import code_of, random_network, things


def medians(flow: np.ndarray) -> np.ndarray:
    return np.median(interior(flow), axis=0)


# --------------------------------------------------------------------------------------------------- protocol


@pytest.mark.slow
def test_the_protocol_loads_no_heavy_package():
    code = "import sys; from everypoint.correspondences.flow import base, pairs, stored; "
    code += "sys.exit(any(name in sys.modules for name in ('torch', 'cv2')))"
    assert subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=False).returncode == 0


# ------------------------------------------------------------------------------------------------------ sizes


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("size", "expected"),
    [((480, 854), (1, 1, 0, 0)), ((128, 160), (0, 0, 0, 0)), ((60, 131), (2, 3, 34, 34)), ((1, 8), (60, 60, 63, 64))],
)
def test_padding_is_even_and_reaches_what_the_network_needs(size, expected):
    left, right, top, bottom = padding(size)
    assert (left, right, top, bottom) == expected
    padded = size[0] + top + bottom, size[1] + left + right
    assert all(side % 8 == 0 and side >= 128 for side in padded)
    assert 0 <= right - left <= 1
    assert 0 <= bottom - top <= 1


def test_a_resized_image_follows_the_raster_rule():
    image = torch.tensor([[[0.0, 4.0, 8.0, 12.0]]])
    assert torch.allclose(resize_image(image, (1, 8))[0, 0], torch.tensor([0.0, 1, 3, 5, 7, 9, 11, 12]))
    assert resize_image(torch.rand(3, 64, 64), (16, 16)).std() < 0.12  # low-pass: noise averages out (0.29 before)


# -------------------------------------------------------------------------------------------------------- DIS


@pytest.mark.slow_repeats
@pytest.mark.parametrize("quality", ["ultrafast", "fast", "lean", "medium"])
def test_dis_finds_a_translation(quality):
    session = DisBackend(Dis(quality=quality)).open(shifted_texture(3, (96, 128)))
    flows = session.flows(0, [1, 2])
    assert flows.shape == (2, 96, 128, 2)
    assert flows.dtype == np.float32
    assert np.abs(medians(flows[0]) - SHIFT).max() < 0.2
    assert np.abs(medians(flows[1]) - 2 * np.array(SHIFT)).max() < 0.3
    assert np.abs(medians(session.flows(1, [0])[0]) + SHIFT).max() < 0.2


def test_lean_follows_a_motion_that_its_search_at_full_size_could_not_reach():
    wide = shifted_texture(1, (192, 300))[0]
    flow = DisBackend(Dis(quality="lean")).open(np.stack([wide[:, 20:], wide[:, :-20]])).flows(0, [1])[0]
    assert np.abs(medians(flow) - (20, 0)).max() < 0.1


@pytest.mark.slow_repeats
@pytest.mark.parametrize("quality", ["lean", "medium"])
@pytest.mark.parametrize("size", [(1, 1), (7, 9), (16, 40), (33, 8), (40, 900)])
def test_dis_takes_small_frames(size, quality):
    flow = DisBackend(Dis(quality=quality)).open(np.zeros((2, *size, 3), np.uint8)).flows(0, [1])
    assert flow.shape == (1, *size, 2)
    assert np.isfinite(flow).all()


def test_dis_computes_on_one_thread_and_puts_the_number_back(monkeypatch):
    import cv2

    session = DisBackend(Dis()).open(shifted_texture(2, (64, 64)))
    seen, grey = [], dis._Grid.grey
    monkeypatch.setattr(dis._Grid, "grey", lambda *given: seen.append(cv2.getNumThreads()) or grey(*given))
    before = cv2.getNumThreads()
    cv2.setNumThreads(2)
    try:
        session.flows(0, [1])
        assert set(seen) == {1}
        assert cv2.getNumThreads() == 2
    finally:
        cv2.setNumThreads(before)


@pytest.mark.slow
def test_dis_does_not_depend_on_what_was_asked_before():
    frames = shifted_texture(3, (128, 160))
    alone = DisBackend(Dis()).open(frames).flows(0, [2])
    session = DisBackend(Dis()).open(frames)
    session.flows(1, [0, 2])
    assert np.array_equal(session.flows(0, [1, 2])[1:], alone)


def test_dis_reads_read_only_and_reversed_frames():
    frames = shifted_texture(2, (64, 64))
    frames.flags.writeable = False  # as when memory-mapped
    mirrored = frames[:, :, ::-1]
    found, expected = (DisBackend(Dis()).open(given).flows(0, [1]) for given in (mirrored, mirrored.copy()))
    assert np.array_equal(found, expected)
    assert np.abs(medians(found[0]) - np.multiply(SHIFT, (-1, 1))).max() < 0.2


# ------------------------------------------------------------------------------------------------------- RAFT


def raft_session(frames: np.ndarray, **options) -> RaftSession:
    network, _ = random_network(small=True)
    return RaftSession(network, frames, Raft(iterations=2, **options), torch.device("cpu"))


@pytest.fixture
def encoded(monkeypatch) -> Mock:
    """Is called whenever a network encodes the features of a frame."""
    noted, real = Mock(return_value=None), RaftNetwork.encode_features
    monkeypatch.setattr(RaftNetwork, "encode_features", lambda *given: noted() or real(*given))
    return noted


@pytest.mark.slow
def test_raft_encodes_each_frame_once(encoded):
    frames = shifted_texture(4, (64, 72))
    session = raft_session(frames)
    for source in range(4):
        session.flows(source, [j for j in range(4) if j != source])
    assert encoded.call_count == 4


@pytest.mark.slow
def test_raft_with_a_small_cache_is_slower_and_equal(monkeypatch, encoded):
    frames = shifted_texture(4, (64, 72))
    large = raft_session(frames)
    monkeypatch.setattr(raft, "CACHE_BYTES", 0)
    none = raft_session(frames)
    for source, targets in ((0, [1, 2, 3]), (2, [0, 1])):
        assert np.array_equal(large.flows(source, targets), none.flows(source, targets))
    assert encoded.call_count >= 4 + 5 + 2  # each frame once with the cache; without, a target again for each pair
    assert len(none._cache) == 1


@pytest.mark.slow
@pytest.mark.parametrize("batch", [1, 2])
def test_raft_result_depends_on_the_arguments_only(batch):
    frames = shifted_texture(5, (64, 72))
    fresh = raft_session(frames, batch=batch).flows(3, [0, 1, 2, 4])
    used = raft_session(frames, batch=batch)
    for source in (0, 1, 4):
        used.flows(source, [2, 3])
    assert np.array_equal(used.flows(3, [0, 1, 2, 4]), fresh)


@pytest.mark.slow
def test_raft_batches_agree():
    frames = shifted_texture(4, (64, 72))
    one, three = (raft_session(frames, batch=batch).flows(0, [1, 2, 3]) for batch in (1, 3))
    assert np.abs(one - three).max() < 1e-3


@pytest.mark.slow
def test_raft_gives_equal_bits_when_threads_share_out_its_pairs():
    frames, plan = shifted_texture(5, (64, 72)), {2: [0, 1, 3, 4]}
    found = []
    for count in (1, 2):
        with threads(count):
            found.append(dict(raft_session(frames, warm_start=True, batch=2).group_flows(plan)))
    np.testing.assert_equal(*found)


@pytest.mark.slow
def test_raft_padding_is_taken_off_where_it_was_put_on():
    # 126 x 150 pads to 128 x 152 by (1, 1, 1, 1); hand-padded frames need none, so both see the same pixels.
    frames = shifted_texture(2, (126, 150))
    padded = np.pad(frames, ((0, 0), (1, 1), (1, 1), (0, 0)), mode="edge")
    ours, whole = raft_session(frames).flows(0, [1])[0], raft_session(padded).flows(0, [1])[0]
    assert ours.shape == (126, 150, 2)
    assert np.array_equal(ours, whole[1:-1, 1:-1])


PLAN = {1: [0, 2, 3, 5], 2: [4, 0], 4: [5, 3, 1], 5: [1]}  # whole groups, ends of the video, targets in any order


def test_raft_computes_groups_of_sources_and_dis_does_not():
    session = raft_session(shifted_texture(2, (64, 72)), batch=3)
    assert isinstance(session, GroupedFlows)
    assert session.group_size == 3
    assert not isinstance(DisBackend(Dis()).open(shifted_texture(2, (64, 72))), GroupedFlows)


@pytest.mark.slow
@pytest.mark.parametrize(("batch", "warm"), [(1, True), (3, False), (3, True)])
def test_raft_groups_equal_single_sources(batch, warm):
    frames = shifted_texture(6, (64, 72))
    alone = {i: raft_session(frames, warm_start=warm).flows(i, targets) for i, targets in PLAN.items()}
    heard: list[int] = []
    session = raft_session(frames, warm_start=warm, batch=batch)
    grouped = dict(session.group_flows(PLAN, heard.append))
    assert grouped.keys() == PLAN.keys()
    assert sum(heard) == sum(map(len, PLAN.values()))
    assert max(heard) == batch
    for source, flows in grouped.items():
        assert flows.dtype == np.int16
        difference = np.abs(flows / 32 - alone[source])
        assert difference.max() < 1 / 64 + 1e-3
    assert session._contexts == session._last == {}  # nothing is kept of sources that are done
    again = dict(raft_session(frames, warm_start=warm, batch=batch).group_flows(PLAN))
    assert all(np.array_equal(again[source], flows) for source, flows in grouped.items())


@pytest.mark.slow
def test_raft_sources_arrive_as_soon_as_they_are_complete():
    session = raft_session(shifted_texture(6, (64, 72)), batch=2)
    heard: list[int] = []
    seen = [(source, sum(heard)) for source, _ in session.group_flows(PLAN, heard.append)]
    assert [source for source, _ in seen] == [1, 2, 4, 5]
    assert [pairs for _, pairs in seen] == [4, 6, 10, 10]


@pytest.mark.slow
def test_raft_warm_start_goes_outwards_from_the_source():
    frames, source, targets = shifted_texture(8, (64, 72)), 2, [0, 5, 3, 7, 4, 1]
    warm = raft_session(frames, warm_start=True).flows(source, targets)
    cold = raft_session(frames).flows(source, targets)
    network, session = random_network(small=True)[0], raft_session(frames)
    images = [session._image(j) for j in range(8)]
    code, last = code_of(network, images[source]), None
    for target, before, ratio in ((3, None, 0), (4, 3, 1), (5, 4, 1), (7, 5, 5 / 3), (1, None, 0), (0, 1, 1)):
        start = None if before is None else last * ratio
        features = FrameCode(network.encode_features(images[target]), None)
        last, flow = network.pair_flows([code], [features], 2, start)
        row = targets.index(target)
        assert np.abs(warm[row] - flow[session._inner][0].permute(1, 2, 0).numpy()).max() < 1e-4
        assert (np.abs(warm[row] - cold[row]).max() > 0.1) == (before is not None)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("lookup", "gib", "first"), [("auto", 4, 0), ("auto", 0.1, 1), ("volume", 0.1, 0), ("sampled", 4, 4)]
)
def test_raft_options_reach_the_network(lookup, gib, first, tmp_path):
    _, state = random_network(small=True)
    torch.save(state, tmp_path / "raft.pth")
    weights = str(tmp_path / "raft.pth")
    options = Raft(weights=weights, lookup=lookup, volume_gib=gib, precision="bfloat16")
    network = RaftBackend(options).network
    assert network._first_held(1, 60, 107) == first
    assert network.flow_head.conv1.weight.dtype == torch.bfloat16


@pytest.mark.slow
def test_raft_says_how_much_memory_a_call_takes(caplog):
    caplog.set_level("INFO")
    session = raft_session(shifted_texture(2, (240, 400)), batch=2)
    assert 1 < session.call_bytes(2) / session._network.call_bytes(2, 30, 50) < 1.5
    tiny = raft_session(shifted_texture(2, (8, 8)), lookup="sampled")  # padded to 128 x 128
    assert tiny.call_bytes(1) >= tiny._network.encode_bytes(128, 128)
    assert any("RAFT at 400 x 240, 2 pairs per call: about" in line for line in caplog.messages)


def test_flows_are_encoded_on_the_device_as_on_the_host():
    random = np.random.default_rng(0)
    flow = random.normal(0, 300, (50, 60, 2)).astype(np.float32)
    flow[0, :6, 0] = [np.nan, np.inf, -np.inf, 1023.99, -1023.99, 3e38]
    flow[1, :4, 0] = [0.5 / 32, 1.5 / 32, -0.5 / 32, 1023.97]
    assert np.array_equal(on_device.encoded(torch.from_numpy(flow)).numpy(), encode_flow(flow))


def test_raft_without_targets_computes_nothing(encoded):
    session = raft_session(shifted_texture(2, (64, 72)))
    assert session.flows(0, []).shape == (0, 64, 72, 2)
    assert encoded.call_count == 0


def test_raft_reads_read_only_frames():
    frames = shifted_texture(2, (64, 72))
    frames.flags.writeable = False
    assert np.isfinite(raft_session(frames).flows(0, [1])).all()


def test_raft_weights_that_are_not_there_are_one_sentence(tmp_path):
    with pytest.raises(AssetError, match="nowhere.pth"):
        RaftBackend(Raft(weights=str(tmp_path / "nowhere.pth"))).open(shifted_texture(2, (64, 72)))


@pytest.mark.slow
@pytest.mark.parametrize("option", [{}, {"warm_start": True}])
def test_published_raft_finds_a_translation(option):
    backend = Raft(weights=str(things()), iterations=6, **option).open()
    flow = backend.open(shifted_texture(2, (128, 136))).flows(0, [1])[0]
    assert np.abs(medians(flow) - SHIFT).max() < 0.1
    assert (np.abs(interior(flow) - SHIFT).max(axis=1) < 0.3).mean() > 0.99


@pytest.mark.slow
def test_published_raft_stops_early_unless_a_small_thing_is_fast():
    frames = np.repeat(shifted_texture(1, (128, 192)), 3, axis=0)
    thing = 255 - frames[0, :32, :32]
    for frame, left in zip(frames, (40, 40, 64), strict=True):
        frame[48:80, left : left + 32] = thing
    session = Raft(weights=str(things()), iterations=8, converged_px=8).open().open(frames)
    updates = []
    session._network.flow_head.register_forward_hook(lambda *_: updates.append(1))
    assert np.abs(medians(session.flows(0, [1])[0])).max() < 0.3
    assert len(updates) == 1
    flow = session.flows(0, [2])[0]
    assert 1 < len(updates) - 1 < 8
    assert np.abs(np.median(flow[56:72, 48:64], (0, 1)) - (24, 0)).max() < 2  # a patch search removes the rest


@pytest.mark.slow
def test_published_raft_on_frames_smaller_than_its_least_size():
    backend = Raft(weights=str(things()), iterations=6).open()
    flow = backend.open(shifted_texture(2, (72, 80))).flows(0, [1])[0]
    assert flow.shape == (72, 80, 2)
    assert np.abs(medians(flow) - SHIFT).max() < 0.3


@pytest.mark.slow
def test_published_raft_on_real_frames_is_one_whatever_its_costs():
    import cv2

    files = sorted((shared("data/davis480") / "horsejump-high" / "color").glob("*.jpg"))[:5:2]
    frames = np.stack([cv2.imread(str(file))[150:278, 340:500, ::-1] for file in files])
    base = {"weights": str(things()), "iterations": 12}
    plan = {0: [1, 2], 2: [0]}
    plain = Raft(**base).open().open(frames)
    wanted = {source: plain.flows(source, targets) for source, targets in plan.items()}
    for change in ({"batch": 3}, {"lookup": "sampled"}, {"volume_gib": 1e-3}):
        found = dict(Raft(**base, **change).open().open(frames).group_flows(plan))
        for source, flows in wanted.items():
            difference = np.linalg.norm(decode_flow(found[source]) - flows, axis=-1)
            assert (np.median(difference, axis=(1, 2)) < 0.05).all(), change  # half of an encoded step is 0.016


@pytest.mark.slow_repeats
@pytest.mark.parametrize("quality", ["lean", "medium", "ultrafast"])
def test_dis_follows_a_pan_of_a_sixth_of_the_frame_and_forgets_it_afterwards(quality):
    wall = cv2.GaussianBlur(np.random.default_rng(0).integers(0, 256, (128, 400, 3), np.uint8), (0, 0), 1.5)
    frames = np.stack([wall[:, left : left + 256] for left in (0, 44, 45)])
    session = Dis(quality=quality).open().open(frames)
    np.testing.assert_allclose(np.median(session.flows(0, [1])[0, :, 60:], (0, 1)), [-44, 0], atol=0.3)
    np.testing.assert_equal(session.flows(1, [2]), Dis(quality=quality).open().open(frames).flows(1, [2]))


def test_dis_finds_the_background_of_a_pan_and_what_the_camera_follows():
    random = np.random.default_rng(0)
    wall, subject = (cv2.GaussianBlur(random.integers(0, 256, (128, 400, 3), np.uint8), (0, 0), 1.5) for _ in "ab")
    frames = np.stack([wall[:, 6 * t : 6 * t + 256] for t in range(9)])
    frames[:, 40:88, 100:148] = subject[:48, :48]
    flow = Dis(quality="lean").open().open(frames).flows(0, [8])[0]
    assert np.median(np.abs(flow[48:80, 108:140])) < 0.5
    assert (np.abs(flow[:, 200:] - [-48, 0]).max(-1) < 1).mean() > 0.95
