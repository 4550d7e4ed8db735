"""The Python interface in workers that are forked from a process that has used it."""

import os
import subprocess
import sys

import pytest

from tests.shared import ROOT

SCRIPT = """
import multiprocessing, cv2, numpy as np, torch
from tests.unit.test_fitted import POINTS, fit

def work():
    tracks = fit(steps=3).track(POINTS).xy.tobytes()
    cv2.setNumThreads(2), torch.set_num_threads(2)
    cv2.GaussianBlur(np.zeros((999, 999), np.uint8), (5, 5), 0), torch.ones(10**6).exp()  # so both have started threads
    return tracks

first = work()
with multiprocessing.get_context("fork").Pool(1) as pool:
    assert cv2.getNumThreads() == torch.get_num_threads() == 2
    assert pool.apply_async(work).get(120) == first  # the limit only ends a hang
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="other systems spawn their workers")
def test_a_second_fit_in_a_forked_worker_gives_the_same_tracks():
    subprocess.run([sys.executable, "-c", SCRIPT], env=os.environ | {"PYTHONPATH": str(ROOT)}, check=True)
