"""How lists of clips and containers are read: the sections ``lists`` and ``containers``."""

from typing import Literal

from pydantic import Field

from everypoint.config.base import Distinct, Options


class ListOptions(Options):
    """How the columns of a list of clips are read."""

    path: str | None = Field(
        None, description="Template that makes a clip's path from its columns, such as 'videos/{video_id}.mp4'."
    )
    name: str | None = Field(None, description="Template of a clip's name, such as '{narration_id}'.")
    start: str | None = Field(None, description="The column with the start of a range. null: found by its name.")
    end: str | None = Field(None, description="The column with the end of a range. null: found by its name.")
    unit: Literal["auto", "frames", "seconds", "milliseconds", "ignore"] = Field(
        "auto", description="Unit of the ranges. auto: by the names and values of their columns; ignore: whole videos."
    )


class ContainerOptions(Options):
    """How LeRobot's folders, HDF5 files and WebDataset's tar files are read."""

    cameras: Distinct[str] | None = Field(
        None, description="The cameras to track, by name or pattern: [top, 'wrist*']. null: all but those of depth."
    )
    flip: Literal["none", "vertical", "both"] | None = Field(
        None,
        description="Turns the frames of HDF5 files upright. vertical: as LIBERO needs; both: by 180 degrees; "
        "null: like none, with a warning if a file declares that it is upside down.",
    )
    colours: Literal["rgb", "bgr"] = Field("rgb", description="bgr: exchange red and blue in the frames of HDF5 files.")
