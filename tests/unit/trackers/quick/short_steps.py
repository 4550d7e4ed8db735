"""Steps that are short enough for tests."""


def shorten_steps(monkeypatch, frames: int, lag: int) -> None:
    """Let ``quick`` sweep through any video of more than so many key frames, in steps of that length."""
    monkeypatch.setattr("everypoint.trackers.quick.steps.STEP_FRAMES", frames)
    monkeypatch.setattr("everypoint.trackers.quick.steps.LAG_FRAMES", lag)
    monkeypatch.setattr("everypoint.trackers.quick.steps.longest_single_step", lambda _: frames)
