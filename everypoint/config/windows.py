"""How a long video is divided into temporal windows, each of which gets a motion model of its own."""

from pydantic import Field, NonNegativeInt

from everypoint.config.base import Options

FAST, PUBLISHED = 96, 250  # frames of a window by default; OmniMotion's own code reads no more than the latter


class WindowOptions(Options):
    """A long video is fitted in overlapping temporal windows; see [Long videos](long-videos.md)."""

    frames: int | None = Field(
        None,
        ge=8,
        description="Frames of one window, at most. Neighbours share a sixth of them. "
        f"Null: {FAST} with `long_tracks`, else {PUBLISHED}.",
    )
    above: NonNegativeInt | None = Field(
        None,
        description="Videos of more frames are fitted in windows; with `long_tracks`, all of more than 600 are. "
        f"Null: `frames` if that is set, else 600 with `long_tracks` and {PUBLISHED} without.",
    )
    align: bool = Field(
        True, description="Correct drift and find lost points where they enter a window, by sweeps from their queries."
    )
