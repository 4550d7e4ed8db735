"""The options of an experiment: variants of presets, and the table that compares them."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import ConfigDict, Field, PositiveInt

from everypoint.config.base import Options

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


class TableOptions(Options):
    """The table that compares methods over seeds and videos."""

    name: str | None = Field(
        None,
        pattern=r"^[A-Za-z0-9]([A-Za-z0-9_.+-]{0,58}[A-Za-z0-9])?$",
        description="The folder in `report/experiments` for the table and figures. Null: a new one per experiment.",
    )
    baseline: str | None = Field(None, description="The method that the others are compared with. null: the first.")
    published: tuple[PublishedScores, ...] = Field(
        (), description="Figures of papers, with source and protocol. They are shown only if the run has that protocol."
    )
