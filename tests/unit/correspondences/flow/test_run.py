"""The flow stage: parts add up to the whole, a killed run goes on where it stopped, progress is said."""

import logging
import threading

import numpy as np
import pytest

from everypoint.base.artifacts import flows
from everypoint.base.artifacts.flows import FlowPartWriter, FlowStore
from everypoint.base.artifacts.folder import sha256_of
from everypoint.config.flow import Dis, Raft
from everypoint.correspondences.flow import stored as run
from everypoint.correspondences.flow.dis import DisSession
from everypoint.correspondences.flow.sweeps import calls
from everypoint.pipeline.plan.in_process import frames_hash
from tests.unit.correspondences.flow.scenes import SHIFT, interior, shifted_texture
from tests.unit.correspondences.flow.weights import random_network

OPTIONS = Dis(quality="ultrafast", gaps=(1, 2))
FRAMES = shifted_texture(6, (48, 64))


def compute(folder, *, frames=FRAMES, options=OPTIONS, part=(0, 1), key="abc") -> int:
    return run.compute_flows(frames, options, part, folder, "cpu", key)


def hashes(folder) -> dict[str, str]:
    return {path.name: sha256_of(path) for path in sorted(folder.iterdir())}


@pytest.mark.slow
def test_flows_arrive_in_the_store(tmp_path):
    assert compute(tmp_path / "flow") == 2 * (5 + 4)
    store = FlowStore([tmp_path / "flow"])
    assert store.size == (48, 64)
    assert store.sources() == list(range(6))
    assert store.targets(0) == [1, 2]
    assert store.targets(3) == [1, 2, 4, 5]
    assert np.abs(np.median(interior(store.flow(2, 4)), axis=0) - 2 * np.array(SHIFT)).max() < 0.3


@pytest.mark.slow
@pytest.mark.parametrize("count", [2, 3, 9])
def test_parts_hold_together_what_one_job_computes(tmp_path, count):
    compute(tmp_path / "whole")
    parts = [tmp_path / f"{k}of{count}" for k in range(count)]
    for k, part in enumerate(parts):
        compute(part, part=(k, count))
    whole, union = FlowStore([tmp_path / "whole"]), FlowStore(parts)
    assert union.sources() == whole.sources()
    for i in whole.sources():
        assert union.targets(i) == whole.targets(i)
        for j in whole.targets(i):
            assert np.array_equal(union.flow(i, j), whole.flow(i, j))


def interrupt(monkeypatch, after: int) -> list[int]:
    """Let the flow of the first ``after`` sources pass and stop at the next; returns the sources computed."""
    computed: list[int] = []
    original = DisSession.flows

    def flows(self, source, targets):
        if len(computed) == after:
            raise KeyboardInterrupt
        computed.append(source)
        return original(self, source, targets)

    monkeypatch.setattr(DisSession, "flows", flows)
    return computed


def test_an_interrupted_run_goes_on_and_gives_equal_bytes(tmp_path, monkeypatch):
    monkeypatch.setattr(flows, "BLOCK_MB", 0.0)  # a file a source
    compute(tmp_path / "undisturbed")
    with monkeypatch.context() as patch:
        first = interrupt(patch, 4)
        with pytest.raises(KeyboardInterrupt):
            compute(tmp_path / "flow")
        assert not (tmp_path / "flow").exists()
    second = interrupt(monkeypatch, 99)
    compute(tmp_path / "flow")
    assert first + second == list(range(6))
    assert hashes(tmp_path / "flow") == hashes(tmp_path / "undisturbed")


def test_flows_are_computed_while_the_disk_is_busy(tmp_path, monkeypatch):
    last_began, write, flows_of = threading.Event(), FlowPartWriter.write, DisSession.flows

    def noted(self, source, targets):
        if source == len(FRAMES) - 1:
            last_began.set()
        return flows_of(self, source, targets)

    def slow(self, *given):
        assert last_began.wait(60)
        write(self, *given)

    monkeypatch.setattr(DisSession, "flows", noted)
    monkeypatch.setattr(FlowPartWriter, "write", slow)
    compute(tmp_path / "flow")
    assert FlowStore([tmp_path / "flow"]).sources() == list(range(len(FRAMES)))


@pytest.fixture(scope="module")
def raft(tmp_path_factory) -> Raft:
    """RAFT in groups of three sources: 0-2, 3-5 and 6."""
    import torch

    path = tmp_path_factory.mktemp("weights") / "raft.pth"
    torch.save(random_network(small=True)[1], path)
    return Raft(weights=str(path), iterations=1, batch=3, warm_start=True, gaps=(1, 2, 3))


@pytest.mark.slow
@pytest.mark.parametrize("finished", [3, 4])  # at the end of a group, and within one
def test_an_interrupted_group_is_computed_whole_and_gives_equal_bytes(tmp_path, monkeypatch, raft, finished):
    monkeypatch.setattr(flows, "BLOCK_MB", 0.0)  # a file a source
    frames = shifted_texture(7, (40, 48))
    assert compute(tmp_path / "undisturbed", frames=frames, options=raft) == 2 * (6 + 5 + 4)
    written, write = [], FlowPartWriter.write

    def failing(self, source, *given):
        if len(written) == finished:
            raise KeyboardInterrupt
        written.append(source)
        write(self, source, *given)

    with monkeypatch.context() as patch:
        patch.setattr(FlowPartWriter, "write", failing)
        with pytest.raises(KeyboardInterrupt):
            compute(tmp_path / "flow", frames=frames, options=raft)
    before, finished = list(written), 99
    with monkeypatch.context() as patch:
        patch.setattr(FlowPartWriter, "write", failing)
        computed = compute(tmp_path / "flow", frames=frames, options=raft)
    assert sorted(written) == list(range(7))  # none was written twice
    groups = [{0, 1, 2}, {3, 4, 5}, {6}]
    targets = [3, 4, 5, 6, 5, 4, 3]
    assert computed == sum(targets[i] for group in groups if group - set(before) for i in group)
    assert hashes(tmp_path / "flow") == hashes(tmp_path / "undisturbed")


@pytest.mark.slow
def test_what_goes_through_a_network_together_does_not_depend_on_what_was_finished(tmp_path, monkeypatch, raft):
    seen = []

    def noted(group, *given, **named):
        seen.append(group)
        return calls(group, *given, **named)

    monkeypatch.setattr("everypoint.correspondences.flow.raft.backend.calls", noted)
    monkeypatch.setattr(FlowPartWriter, "has", lambda self, source, targets: source in (0, 1, 2, 3))
    monkeypatch.setattr(FlowPartWriter, "write", lambda *given: None)
    monkeypatch.setattr(FlowPartWriter, "publish", lambda self: None)
    compute(tmp_path / "flow", frames=shifted_texture(7, (40, 48)), options=raft)
    assert [list(group) for group in seen] == [[3, 4, 5], [6]]


@pytest.mark.slow
def test_an_interrupted_run_with_another_key_is_not_taken_over(tmp_path, monkeypatch):
    monkeypatch.setattr(flows, "BLOCK_MB", 0.0)  # a file per source
    change = {"frames": FRAMES[::-1], "key": "other"}
    with monkeypatch.context() as patch:
        interrupt(patch, 4)
        with pytest.raises(KeyboardInterrupt):
            compute(tmp_path / "flow")
    again = interrupt(monkeypatch, 99)
    compute(tmp_path / "flow", **change)
    assert again[0] == 0
    compute(tmp_path / "fresh", **change)
    assert hashes(tmp_path / "flow") == hashes(tmp_path / "fresh")


def test_one_frame_has_no_flows_and_an_artifact_all_the_same(tmp_path):
    assert compute(tmp_path / "flow", frames=FRAMES[:1]) == 0
    store = FlowStore([tmp_path / "flow"])
    assert store.sources() == []
    assert store.size == (48, 64)


def test_the_end_is_said_in_the_log(tmp_path, caplog):
    caplog.set_level(logging.INFO)
    compute(tmp_path / "flow", part=(1, 2))
    assert any("dis flow, part 2 of 2" in line and "pairs in" in line for line in caplog.messages)


def test_the_hash_of_frames_sees_pixels_and_shape():
    assert frames_hash(FRAMES) == frames_hash(FRAMES.copy())
    assert frames_hash(FRAMES) != frames_hash(FRAMES.reshape(6, 64, 48, 3))
    changed = FRAMES.copy()
    changed[5, 47, 63, 2] ^= 1
    assert frames_hash(FRAMES) != frames_hash(changed)
