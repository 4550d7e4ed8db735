"""Options of the tracker that answers at once."""

from typing import Annotated

from pydantic import Field

from everypoint.config.base import Options


class DraftOptions(Options):
    """Points followed by the patch around them, from frame to frame and back to their query."""

    similarity: Annotated[float, Field(gt=0, lt=1)] = Field(
        0.7,
        description="A point is visible where its correlation with the query's template reaches this.",
    )
