"""The section ``measure``, which is also the content of ``NAME.measure.yaml`` beside a video."""

from typing import Annotated, Literal, Self

from pydantic import Field, FiniteFloat, PositiveInt, model_validator

from everypoint.config.base import Options
from everypoint.errors import ConfigError

Positive = Annotated[FiniteFloat, Field(gt=0)]
Pixel = tuple[FiniteFloat, FiniteFloat]
Id = Annotated[str, Field(coerce_numbers_to_str=True)]
MAX_CENTRE_OFFSET = 0.125  # of each side; calibrations of uncropped frames stay within about 0.05


class Scale(Options):
    """Something of known size that lies in the plane of the motion."""

    points: tuple[Pixel, ...] = Field(description="[x, y] of the two ends of a line, or of four corners in turn.")
    lengths: tuple[Positive, ...] = Field(
        description="Of the line; or the first two sides of a rectangle; or four sides and the diagonal from corner 1."
    )
    unit: Literal["m", "cm", "mm", "um", "km", "in", "ft"] = Field("m", description="Of these and of all measures.")

    @model_validator(mode="after")
    def _possible(self) -> Self:
        if (len(self.points), len(self.lengths)) not in ((2, 1), (4, 2), (4, 5)):
            raise ValueError("give two points and one length, or four points and two or five lengths")
        corners = [complex(*point) for point in self.points]
        sides = [corner - corners[n - 1] for n, corner in enumerate(corners)]
        if min(map(abs, sides)) < 1:
            raise ValueError("two of its points are less than a pixel apart")
        turns = [(side / sides[n - 1]).imag for n, side in enumerate(sides)]
        if len(sides) == 4 and min(turns) * max(turns) <= 0:
            raise ValueError("its four points must be the corners of a convex shape, in order")
        if len(self.lengths) == 5:
            a, b, c, d, diagonal = self.lengths
            if not max(abs(a - b), abs(c - d)) < diagonal < min(a + b, c + d):
                raise ValueError("no shape has these sides and this diagonal")
        return self

    def check_fits(self, size: tuple[int, int]) -> None:
        """Raise :class:`ConfigError` if a point lies outside frames of this size (H, W)."""
        height, width = size
        for x, y in self.points:
            if not (0 <= x <= width and 0 <= y <= height):
                why = f"its point ({x:g}, {y:g}) lies outside the frame of {width}x{height} pixels"
                raise ConfigError("the scale does not fit the video", why, "set it again on a video of this size")


class Lens(Options):
    """A lens as OpenCV's calibrateCamera describes it, at the size of the original frames."""

    focal: tuple[Positive, Positive] = Field(description="fx and fy in pixels.")
    centre: Pixel = Field(description="cx and cy; as in OpenCV, the first pixel's centre is (0, 0).")
    distortion: tuple[FiniteFloat, ...] = Field(max_length=14, description="k1, k2, p1, p2, k3 and so on.")
    size: tuple[PositiveInt, PositiveInt] | None = Field(
        None, description="[height, width] of its frames. It is needed only if the centre is far from their middle."
    )

    def check_fits(self, size: tuple[int, int]) -> None:
        """Raise :class:`ConfigError` if it was calibrated on frames of another size than this one (H, W)."""
        (height, width), (x, y) = size, self.centre
        what, cure = "the lens does not fit the video", "scale focal and centre to the video's size"
        if self.size and self.size != (height, width):
            raise ConfigError(what, f"its frames have {self.size[1]}x{self.size[0]} pixels, not {width}x{height}", cure)
        if not self.size and min(abs(x / width - 0.5), abs(y / height - 0.5)) > MAX_CENTRE_OFFSET:
            why = f"its centre ({x:g}, {y:g}) is far from the middle of the frame of {width}x{height} pixels"
            raise ConfigError(what, why, f"{cure}, or for a cropped video add size: [{height}, {width}] to the lens")


class MeasureOptions(Options):
    """Speeds, distances and angles."""

    enabled: bool = Field(False, description="Write measures.csv even if no other option here is changed.")
    scale: Scale | None = Field(
        None,
        description="A known size: {points: [[10, 20], [410, 20]], lengths: [30], unit: cm}. null: the pixel size of a "
        "microscope's TIFF, or else pixels.",
    )
    lens: Lens | None = Field(
        None, description="Distortion to remove: {focal: [fx, fy], centre: [cx, cy], distortion: [k1, k2, p1, p2]}."
    )
    capture_fps: Positive | None = Field(
        None, description="Frames per second at which slow motion or images were taken. null: the video's time stamps."
    )
    window: Annotated[int, Field(ge=3, le=201)] = Field(9, description="Frames over which tracks are smoothed; odd.")
    order: Annotated[int, Field(ge=2, le=5)] = Field(3, description="Degree of the polynomial that is fitted to them.")
    distances: tuple[tuple[Id, Id], ...] = Field((), description="Pairs of ids: [[nose, tail]].")
    angles: tuple[tuple[Id, Id, Id], ...] = Field((), description="Three ids, the vertex in the middle: [[a, b, c]].")

    @model_validator(mode="after")
    def _window_fits(self) -> Self:
        if self.window % 2 == 0 or self.window <= self.order:
            raise ValueError(f"window must be odd and larger than order, which is {self.order}")
        return self

    def check_fits(self, size: tuple[int, int]) -> None:
        """Raise :class:`ConfigError` if the scale or the lens belongs to frames of another size than (H, W)."""
        for part in (self.scale, self.lens):
            if part:
                part.check_fits(size)
