"""The arguments and limits of ``everypoint.Stream``."""

from typing import Annotated

from pydantic import Field, PositiveInt, StrictBool

from everypoint.config.base import Options

HISTORY_FRAMES = 60  # before the newest, in which points can still start
MAX_POINTS = 40_000  # at a time; each takes 32 kB
REFILL_POINTS, REFILL_PATIENCE_FRAMES = 1000, 30  # the defaults of a grid that refills


class StreamOptions(Options):
    """How a stream starts and ends points by itself. ``Stream`` explains each option."""

    grid: Annotated[int, Field(gt=0, le=200)] = 12
    refill: StrictBool | Annotated[int, Field(ge=0, le=MAX_POINTS)] = False
    forget: PositiveInt | None = None
    threads: PositiveInt = 2

    @property
    def limit(self) -> int:
        """The number of points beyond which the grid starts no more."""
        if self.refill is True:
            return min(max(REFILL_POINTS, 2 * self.grid**2), MAX_POINTS)
        return self.refill or MAX_POINTS

    @property
    def patience(self) -> int | None:
        """The frames after which an occluded point ends; None: never."""
        return self.forget or (REFILL_PATIENCE_FRAMES if self.refill else None)
