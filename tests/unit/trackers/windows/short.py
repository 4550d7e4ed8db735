"""Lets a test reach the seams between temporal windows with a few frames."""


def shorten_windows(monkeypatch, frames, overlap):
    """Make quick track every video of more than so many ``frames`` in windows."""
    monkeypatch.setattr("everypoint.trackers.clip.WINDOW_FRAMES", frames)
    monkeypatch.setattr("everypoint.trackers.clip.OVERLAP_FRAMES", overlap)
    monkeypatch.setattr("everypoint.trackers.clip.longest_single_window", lambda _: frames)
