"""The section ``measure``, which is also the content of ``NAME.measure.yaml`` beside a video."""

from __future__ import annotations

from typing import Annotated, Literal, Self

from pydantic import Field, FiniteFloat, model_validator

from everypoint.config.base import Options

Positive = Annotated[FiniteFloat, Field(gt=0)]
Pixel = tuple[FiniteFloat, FiniteFloat]
Id = Annotated[str, Field(coerce_numbers_to_str=True)]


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


class Lens(Options):
    """A lens as OpenCV's calibrateCamera describes it, at the size of the original frames."""

    focal: tuple[Positive, Positive] = Field(description="fx and fy in pixels.")
    centre: Pixel = Field(description="cx and cy; as in OpenCV, the first pixel's centre is (0, 0).")
    distortion: tuple[FiniteFloat, ...] = Field(max_length=14, description="k1, k2, p1, p2, k3 and so on.")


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
