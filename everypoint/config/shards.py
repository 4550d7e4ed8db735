"""Options for many clips: the rows of a list, and the section ``shards``."""

from collections.abc import Mapping
from typing import Annotated, Any

from pydantic import Field, NonNegativeInt, PositiveInt, ValidationError, ValidatorFunctionWrapHandler, WrapValidator

from everypoint.config.base import Options
from everypoint.config.paths import with_variables
from everypoint.config.reading.addresses import refuse_address

USUAL_SIZE = 200  # clips per shard that messages recommend


class ClipRow(Options):
    """One row of a list of clips."""

    path: str = Field(min_length=1, description="A video file, a folder of images, or a folder of videos.")
    name: str | None = Field(None, description="Name of the clip in the results. null: made from its path.")
    start: NonNegativeInt | None = Field(None, description="First frame, counted from 0. null: frames.start.")
    end: PositiveInt | None = Field(None, description="The frame after the last one. null: to the end of the video.")
    queries: str | None = Field(None, description="File with the points to track. null: the one beside the video.")
    join: str | None = Field(None, description="Rows with the same value are the files of one recording.")


def _explained(value: Any, validate: ValidatorFunctionWrapHandler) -> Any:
    """Validate ``videos``. A mistake gets one message, instead of one for each type that the value could have."""
    for item in value if isinstance(value, (list, tuple)) else [value]:
        for path in item.values() if isinstance(item, Mapping) else [item]:
            refuse_address(path)  # before any message or file can repeat it
    if not isinstance(value, (list, tuple)):
        if not isinstance(value, str | None):
            raise ValueError("it should be text, or a list of clips")
        return value and with_variables(value)
    if not value:
        raise ValueError("the list is empty")
    for item in value:
        try:
            if not isinstance(item, str):
                ClipRow.model_validate(item)
        except ValidationError as error:
            first = error.errors()[0]
            why = f"{first['loc'][0]}: {first['msg'].lower()}" if first["loc"] else "it should be a path"
            raise ValueError(f"its item {item!r} is wrong ({why})") from None
    return validate(value)


VideoChoice = Annotated[str | tuple[str | ClipRow, ...] | None, WrapValidator(_explained)]


class ShardOptions(Options):
    """Tracking many clips per job, into a data set of Parquet files."""

    size: PositiveInt | None = Field(
        None, description=f"Clips per job, such as {USUAL_SIZE}. null: no shards; every video has its jobs and folder."
    )
    max_removed: NonNegativeInt = Field(
        100, description="Refuse a run that would delete the tracks of more clips than this, because they are missing."
    )
    retry_failed: bool = Field(False, description="Try failed clips again, although their files have not changed.")
    overlays: NonNegativeInt = Field(
        6, description="The report shows this many random clips, and as many of the least confident ones."
    )


def has_shards(keys: Mapping[str, Any]) -> bool:
    """Whether the keys of a user, which need not have been checked, turn shards on."""
    return isinstance(section := keys.get("shards"), Mapping) and section.get("size") is not None
