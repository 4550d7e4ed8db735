"""Options of learning the appearance of labelled points."""

from pydantic import Field, PositiveInt

from everypoint.config.base import Options

MIN_LABELS = 3  # visible ones of one point, from which learning pays
USUAL_LABELS, MAX_STEPS_FACTOR = 5, 2.0  # per point, for which the option `steps` holds, and its limit for more


class AppearanceOptions(Options):
    """A network on ResNet-18 that is fitted to the labels of one video, and finds their points in every frame."""

    steps: PositiveInt = Field(700, description="Training steps for five labelled frames. More get up to twice that.")
