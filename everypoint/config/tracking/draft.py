"""Options of the tracker that answers at once."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, PositiveInt

from everypoint.config.base import Options, Runtime


class DraftOptions(Options):
    """Points followed by the patch around them, from frame to frame and back to their query."""

    similarity: Annotated[float, Field(gt=0, lt=1)] = Field(
        0.7,
        description="A point is visible where its correlation with the query's template reaches this.",
    )
    memory_mb: Runtime[PositiveInt] = Field(
        256, description="Memory for frames with their smaller copies. One of 480x854 takes 1.7 MB."
    )
