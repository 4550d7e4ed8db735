"""The options of an experiment: variants of presets, and the table and the figures that compare them."""

from typing import Annotated, Any, Literal

from pydantic import ConfigDict, Field, PositiveInt

from everypoint.config.base import Options

COLUMN_INCHES = 3.3  # of a paper with two columns
STRIP_FRAMES = 3
PICTURED_VIDEOS = 3

Seed = Annotated[int, Field(ge=0, le=2**63 - 1)]
Score = Annotated[float, Field(ge=0, le=100)] | None


class Variant(Options):
    """A preset under a name of your own. All further keys change its options."""

    model_config = ConfigDict(extra="allow")

    preset: str | None = Field(None, description="The preset or variant that it changes. Null: `start_from`.")
    start_from: str | None = Field(None, description="The preset or variant whose finished model it trains further.")

    @property
    def changes(self) -> dict[str, Any]:
        """The options that differ from its preset."""
        return dict(self.model_extra or {})


class PublishedScores(Options):
    """Rows of a paper's table, measured on whole videos."""

    source: str = Field(min_length=1, description="The paper and its table.")
    dataset: str = Field(description="The name of the data set, such as tapvid-davis.")
    videos: PositiveInt = Field(description="The number of its videos.")
    size: tuple[PositiveInt, PositiveInt] = Field(description="[height, width] at which they were tracked.")
    query_mode: Literal["first", "strided"] = Field(description="TAP-Vid's queries; strided: every fifth frame.")
    rows: dict[str, tuple[Score, Score, Score, Score]] = Field(description="By name: AJ, delta avg, OA in %; TC in px.")
    recipes: dict[str, str] = Field(
        {},
        description="By row, the ready experiment and variant that repeat it: {OmniMotion: omnimotion/full}. "
        "The plan and the table tell how your method differs from that.",
    )


class TableOptions(Options):
    """The table that compares methods over seeds and videos."""

    name: str | None = Field(
        None,
        pattern=r"^[A-Za-z0-9]([A-Za-z0-9_.+-]{0,58}[A-Za-z0-9])?$",
        description="The folder in `report/experiments` for the table and figures. Null: a new one per experiment.",
    )
    baseline: str | None = Field(None, description="The method that the others are compared with. null: the first.")
    display_names: dict[str, Annotated[str, Field(min_length=1, max_length=100)]] = Field(
        {},
        description="What tables and figures call each method: {no-colour: w/o colour loss}. CSV files keep the key.",
    )
    published: tuple[PublishedScores, ...] = Field(
        (), description="Figures of papers, with source and protocol. They are shown if the run has that protocol."
    )


class FigureOptions(Options):
    """The figures of an experiment."""

    videos: tuple[str, ...] | None = Field(
        None, description="The videos whose trails, pseudo-depth and canonical space are drawn. null: the first three."
    )
    frames: Annotated[int, Field(ge=2, le=12)] = Field(
        STRIP_FRAMES, description="Frames per row of these pictures, evenly spaced from the first to the last."
    )
    width: Annotated[float, Field(ge=2.5, le=20)] = Field(
        COLUMN_INCHES, description="Width of each figure in inches. Use 6.9 to span both columns of a paper."
    )
