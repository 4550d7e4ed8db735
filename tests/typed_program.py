"""A user's program, which `make check` gives to mypy. An ignored error that does not occur is an error, too."""
# mypy: warn-unused-ignores

from typing import assert_type

import everypoint


def program() -> None:
    tracks = everypoint.track("clip.mp4", [(0, 30, 20)], preset="live", max_frames=50)
    assert_type(tracks, everypoint.Tracks)
    assert_type(everypoint.load_tracks("tracks.npz").frame_size, tuple[int, int])
    clip = everypoint.open_clip("clip.mp4")
    assert_type(clip.dense(0), everypoint.Dense)
    for better in clip.follow(grid=8):
        better.save("tracks.npz")
    everypoint.track("clip.mp4", presets="live")  # type: ignore[arg-type]
    tracks.safe("tracks.npz")  # type: ignore[attr-defined]
    model = everypoint.fit("clip.mp4", preset="cadex-fast")
    assert_type(model.track([(0, 30, 20)]), everypoint.Tracks)
    assert_type(everypoint.load_model("model.pt"), everypoint.Model)
    assert_type(everypoint.load_matches("results/clip", "cadex").pair(0, 8), everypoint.MatchedPoints)
