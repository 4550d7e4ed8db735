"""A CUDA graph leaves the caller's device, memory and collector as they were, and its failure names the cause."""

import contextlib
import gc
from types import SimpleNamespace
from unittest import mock

import pytest
import torch

import everypoint
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.errors import ResourceError
from everypoint.motion.training.cuda_graph import WARM_UP, CapturedStep, CudaGraph
from everypoint.motion.training.loop import Fitting
from tests.fakes.gpu_machine import gpu_machine
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.motion.training.test_captured import refusing
from tests.unit.motion.training.test_no_sync import trainer_of

FRAMES = shifted_texture(4, (64, 64), (1, 0))
OPTIONS = {"optimize": {"steps": 6}, "features": None}


@pytest.fixture
def current():
    """As in torch, setting a stream selects its device, and ending a failed capture fails too."""
    now = SimpleNamespace(device=0)

    def stream_of(device=None):
        return SimpleNamespace(index=now.device if device is None else torch.device(device).index)

    @contextlib.contextmanager
    def on(device):
        before, now.device = now.device, torch.device(device).index
        try:
            yield
        finally:
            now.device = before

    @contextlib.contextmanager
    def graph(*_, **__):
        try:
            yield
        except RuntimeError:
            raise torch.AcceleratorError("CUDA error: operation failed due to a previous error during capture")  # noqa: B904

    parts = {"Stream": stream_of, "current_stream": stream_of, "device": on, "graph": graph, "CUDAGraph": mock.Mock()}
    generators = [mock.create_autospec(torch.Generator, instance=True) for _ in range(2)]
    parts |= {"current_device": lambda: now.device, "default_generators": generators}
    with mock.patch.multiple(torch.cuda, set_stream=lambda stream: setattr(now, "device", stream.index), **parts):
        yield now


def test_recording_keeps_the_current_device_and_suspends_the_collector(current):
    within = CudaGraph(torch.device("cuda:1")).record(lambda: (current.device, gc.isenabled()))
    assert within == (1, False)
    assert (current.device, gc.isenabled()) == (0, True)


def test_a_failed_recording_renews_the_generator_of_its_device(current):
    with pytest.raises(RuntimeError):
        CudaGraph(torch.device("cuda:1")).record(mock.Mock(side_effect=RuntimeError))
    other, own = torch.cuda.default_generators
    own.graphsafe_set_state.assert_called_once_with(own.clone_state.return_value)
    assert not other.mock_calls


def test_the_warning_quotes_the_error_within_the_recording(current, caplog):
    class Graph(CudaGraph):
        def warm(self, work):
            return {}

    def work(*_):
        raise RuntimeError("my_loss has read a value")

    step = CapturedStep(work, torch.device("cpu"), lambda _: Graph(torch.device("cuda:0")))
    for _ in range(WARM_UP + 1):
        step("phase", torch.ones(2), [0.1])
    assert caplog.messages[0].endswith("my_loss has read a value")


def test_an_error_after_a_failed_recording_names_the_option():
    made = trainer_of("cadex")
    made.captured = CapturedStep(made._from_tensors, made.device, refusing([], "make"))
    made.update = mock.Mock(side_effect=RuntimeError("Offset increment outside graph capture"))
    with pytest.raises(ResourceError, match=r"Offset increment.*set optimize\.capture: never"):
        made.step(0)


@pytest.mark.slow
def test_a_fit_releases_its_graph_and_its_model_opens_on_a_cpu(tmp_path):
    with gpu_machine(), mock.patch.object(CudaGraph, "release") as release:
        model = everypoint.fit(FRAMES, "motion-model", "cuda:0", options=OPTIONS)
        model.save(tmp_path / "model.pt")
        expected = model.track(grid=3, refine=False).xy
    assert release.call_count == 1
    opened = everypoint.load_model(tmp_path / "model.pt", device="cpu")
    assert opened.fitted_on() == [{"device": "NVIDIA A100-SXM4-80GB", "arithmetic": "float32"}]
    assert opened.track(grid=3, refine=False).xy == pytest.approx(expected, abs=0.01)


@pytest.mark.slow
def test_a_fit_resumes_on_another_gpu_and_records_both(tmp_path):
    def fitting():
        return Fitting(trainer_of("cadex", "cuda", tensorboard=False), Checkpoints(tmp_path / "checkpoints", "fit"))

    with gpu_machine(name="first"):
        first = fitting()
        first._stops.append(15)  # it saves after one step
        with pytest.raises(SystemExit):
            first.train()
    with gpu_machine(name="second"):
        second = fitting()
        second.train()
    assert [part["device"] for part in second.fitted_on] == ["first", "second"]
    assert second.trainer.captured.replayed < second.rows[-1]["step"] == second.options.steps
