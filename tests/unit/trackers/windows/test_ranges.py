"""Every way to divide a video covers it, and each frame has one window that answers for it."""

import itertools

import numpy as np
import pytest

from everypoint.trackers.windows.ranges import sliding_windows, windows_around, windows_of


@pytest.mark.slow
@pytest.mark.parametrize("length", [8, 13, 96])
def test_windows_cover_every_shot_and_each_is_fitted_once(length):
    for frames, cuts in itertools.product(range(2, 300, 7), ([], [1, 40, 41, 90])):
        windows = windows_of(frames, length, cuts)
        assert sorted({t for window in windows for t in window}) == list(range(frames))
        assert all(2 <= len(window) <= length for window in windows)
        for before, after in itertools.pairwise(windows):
            assert before.stop - after.start == (
                0 if after.start in cuts and before.stop in cuts else max(2, length // 6)
            )
        assert not (cuts and frames > 50 and any(39 in window and 40 in window for window in windows))
        for jobs in (1, 3, len(windows), 50):
            shares = [windows.of_job(job, jobs) for job in range(jobs)]
            assert [window for share in shares for window in share] == windows
            assert cuts or jobs != len(windows) or {len(share) for share in shares} == {1}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("size", [4, 7, 32])
@pytest.mark.parametrize("divide", [sliding_windows, windows_around, lambda *given: windows_of(*given, [9, 50], 2)])
def test_one_window_answers_for_each_frame_and_contains_it(divide, size):
    for frames in range(1, 130):
        windows = divide(frames, size)
        owners = [number for number in range(len(windows)) for t in windows.own(number) if t in windows[number]]
        assert owners == windows.at(np.arange(frames)).tolist()
        assert set(owners) == set(range(len(windows)))
        some = range(frames // 3, frames // 2 + 1)
        assert list(windows.covering(some)) == [k for k, window in enumerate(windows) if set(window) & set(some)]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("size", [4, 7, 32])
def test_windows_are_as_long_as_their_users_need(size):
    for frames in range(1, 130):
        assert set(map(len, sliding_windows(frames, size))) == {min(size, frames)}  # long tracks have one length
        around = windows_around(frames, size)
        for t, window in enumerate(around[number] for number in around.at(range(frames))):
            assert set(range(max(0, t - size), min(frames, t + size + 1))) <= set(window)
            assert len(window) <= 3 * size
