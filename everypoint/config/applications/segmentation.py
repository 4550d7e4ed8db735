"""Objects: the network that segments them, and how often it runs."""

from typing import Annotated, Literal

from pydantic import Field, PositiveInt

from everypoint.config.base import Options, Weights
from everypoint.config.cost import TORCH_MB, Cost, Size
from everypoint.config.precision import PRECISION, Precision


class Segmentation(Options):
    """How the objects of `NAME.objects.csv` are segmented."""

    weights: Weights = Field(
        "sam2.1-tiny", description="An asset's name, or a folder with a SAM 2.1 in the layout of transformers."
    )
    size: Annotated[int, Field(ge=64, le=1024, multiple_of=32)] = Field(
        448, description="Side of the network's input in pixels. It shows a crop around the object."
    )
    max_gap: PositiveInt = Field(8, description="Most frames from one key frame to the next. 1: segment every frame.")
    precision: Precision = Field("auto", description=PRECISION)
    cutouts: bool = Field(True, description="Also write a soft matte per object, and an RGBA cut-out of all.")
    videos: tuple[Literal["prores", "webm"], ...] = Field(
        (), description="Also write the cut-out as videos with alpha: ProRes 4444 for editors, WebM for browsers."
    )

    def cost(self, size: Size) -> Cost:
        """What three objects take."""
        keys = size.frames / min(3, self.max_gap) * (self.size / 448) ** 2
        return Cost(3 * keys, TORCH_MB + 900, single=0.3 * size.frames, disk=6e4 * size.frames * size.megapixels)
