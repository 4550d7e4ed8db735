"""The loader's workers end with the training, whatever ends it, and work however Python starts them."""

import multiprocessing
import pickle
import runpy

import numpy as np
import pytest

from everypoint.config.pips_training import ExportOptions
from everypoint.errors import InputError
from everypoint.pips_training.data.odyssey import OdysseyDataset
from everypoint.pips_training.train_data import Samples, batches
from tests.shared import ROOT
from tests.unit.pips_training.data.sets import write_set
from tests.unit.trackers.trained.pips.made import Sliding, drifting_trainer, options, training


class Failing(Sliding):
    error: Exception = InputError("clip 3 cannot be used", "it has 6 frames")

    def sample(self, index, epoch):
        raise self.error


@pytest.fixture(autouse=True)
def _no_worker_is_left():
    yield
    for worker in multiprocessing.active_children():  # else a failed test would never end
        worker.kill()


@pytest.mark.parametrize("error", [Failing.error, KeyError("a defect")])
def test_workers_end_after_an_error_in_one_of_them(error):
    clips = Failing()
    clips.error = error
    with pytest.raises(type(error)) as raised:  # which keeps the traceback, as a job does
        next(batches(Samples(clips, 2, 0, transpose=False), 0, 4, workers=1))
    assert multiprocessing.active_children() == []
    assert isinstance(error, KeyError) or str(raised.value) == "clip 3 cannot be used: it has 6 frames."


def test_workers_end_after_an_error_in_a_step(tmp_path):
    chosen = options(workers=1)
    trainer = drifting_trainer(chosen)
    trainer.step = lambda reading: [next(reading), 1 / 0]
    with pytest.raises(ZeroDivisionError) as raised:
        training(tmp_path, chosen, trainer).run()
    assert raised.traceback
    assert multiprocessing.active_children() == []


def test_a_worker_that_is_not_forked_can_import_the_script_and_receive_the_samples(tmp_path):
    runpy.run_path(str(ROOT / "pips_training/scripts/stage.py"), run_name="__mp_main__")
    sizes = {"frames": 4, "points": 8, "size": (64, 96), "resize": (96, 128), "strides": (1,), "augment": False}
    clips = OdysseyDataset(ExportOptions(root=str(write_set(tmp_path, sequences=1, frames=6)), **sizes), 0)
    samples = Samples(clips, 1, 0, transpose=False)
    expected = samples[0]
    assert all(map(np.array_equal, pickle.loads(pickle.dumps(samples))[0], expected))
