"""DeepLabCut's ``CollectedData`` tables and its results. Frames count from 0; the first pixel's centre is (0, 0)."""

from __future__ import annotations

import dataclasses
import functools
import logging
import re
from collections.abc import Callable, Iterator
from pathlib import Path, PureWindowsPath
from typing import Any

from everypoint.artifacts.pickles import integers_under
from everypoint.config.yaml_file import read_yaml
from everypoint.errors import ConfigError, InputError, some
from everypoint.points.labels import Cells, Collected, Labels, Source
from everypoint.points.query_rows import text_in
from everypoint.points.table import Table, plain
from everypoint.video.image_header import image_size
from everypoint.video.paths import bytes_of, image_files, shown

LIKELY = 0.6  # DeepLabCut's default pcutoff, below which it does not show a prediction
ALONE = "single"  # the individual that has the unique body parts

log = logging.getLogger(__name__)

Columns = dict[tuple[str, str], dict[str, int]]  # individual and body part -> the columns of x, y and likelihood


def read(source: Source) -> Labels | None:
    """Read a table, the CSV twin of an ``.h5``, or the video's table in the folder of a project."""
    source = dataclasses.replace(source, path=path) if (path := _table_file(source)) != source.path else source
    table = next((of for of in source.sheet.tables({}) if of.header and plain(of.header[0]) == "scorer"), None)
    if table is None:
        return None
    rows = table.rows()
    columns = _columns(rows)
    if not columns:
        return None
    if any("z" in of for of in columns.values()):
        why = "its positions are 3-D, in the unit of the cameras' calibration"
        raise InputError(f"{source.name} cannot be used", why, "import the table of one camera")
    first, found = min(min(of.values()) for of in columns.values()), Collected(source)
    points = [(found.point(*name), of["x"], of["y"], of.get("likelihood")) for name, of in columns.items()]
    folder, frame_of = _folder(source, table, first), _frame_numbers(source)
    name, scorer, config = source.path.name.lower(), table.header[first].lower(), _config(source)
    predicted = not folder or name.startswith("machinelabels") or scorer.startswith(("dlc", "deepcut"))
    least = LIKELY if predicted and "collecteddata" not in name else 0  # refined labels keep their old likelihood
    crops = [] if scorer == "everypoint" else _crops(config, folder)
    assumed = functools.cache(lambda: _assumed(source, crops))
    origin = None if folder else _origin_of_results(source)
    with Cells(table) as cells:
        for line, row in rows:
            own, image = _image(row[:first])
            if own != folder:
                continue
            t = frame_of(image) if "." in image else cells.frame(image, line)
            if t is None:
                raise table.wrong(line, f"{shown(image)[:80]!r} has no frame number in its name, as img012.png has")
            left, top = (_origin_of_image(source, crops, folder, image) if folder else origin) or assumed()
            for point, x, y, likelihood in points:
                if likelihood is None or not cells.number(row[likelihood], line) < least:
                    found.add(point, t, cells.number(row[x], line) + left, cells.number(row[y], line) + top)
    bones = config["skeleton"] if isinstance(config.get("skeleton"), list) else []
    return found.labels((str(of[0]), str(of[1])) for of in bones if isinstance(of, list) and len(of) == 2)


def _table_file(source: Source) -> Path:
    path = source.path
    if path.is_dir() or path.name == "config.yaml":
        folder = (path if path.is_dir() else path.parent) / "labeled-data" / source.video.stem
        tables = sorted(folder.glob("CollectedData*.csv")) or sorted(path.glob("CollectedData*.csv"))
        if len(tables) != 1:
            why = f"there are {len(tables)} tables CollectedData_SCORER.csv in {shown(folder)}"
            raise InputError(f"{shown(path)} cannot be read as labels", why, "name the table itself")
        return tables[0]
    if path.suffix.lower() != ".h5":
        return path
    if not path.with_suffix(".csv").is_file():  # pandas would unpickle parts of the file
        cure = "save it as CSV (deeplabcut.analyze_videos_converth5_to_csv)"
        raise InputError(f"{source.name} is not read", "DeepLabCut's HDF5 files can run code when opened", cure)
    return path.with_suffix(".csv")


def _columns(rows: Iterator[tuple[int, list[str]]]) -> Columns:
    """Take the rest of the header from the rows; empty if it is not DeepLabCut's."""
    levels: dict[str, list[str]] = {}
    for _, (_, cells) in zip(range(3), rows, strict=False):
        levels[plain(cells[0])] = list(map(text_in, cells))
        if "coords" in levels:
            break
    columns: Columns = {}
    for k, coordinate in enumerate(map(plain, levels.get("coords", []) if "bodyparts" in levels else [])):
        if coordinate in ("x", "y", "z", "likelihood"):
            individual = levels["individuals"][k] if "individuals" in levels else ""
            columns.setdefault(("" if individual == ALONE else individual, levels["bodyparts"][k]), {})[coordinate] = k
    return {name: of for name, of in columns.items() if {"x", "y"} <= of.keys()}


def _image(index: list[str]) -> tuple[str, str]:
    """The folder and the name of a row's image. Older versions write its path into one cell; results have a number."""
    *_, folder, image = ["", *re.split(r"[/\\]", "/".join(cell.strip() for cell in index))]
    return folder, image


def _folder(source: Source, table: Table, first: int) -> str:
    """Which folder of images belongs to the video."""
    folders = list(filter(None, dict(_image(cells[:first]) for _, cells in table.rows())))
    if not folders:
        return ""
    folder = source.video.stem if source.video.stem in folders else folders[0]
    if folder != source.video.stem:
        why = f"its labels are of {shown(some(folders, 3))}"
        if len(folders) > 1:
            raise InputError(f"{source.name} has no labels of {shown(source.video.stem)}", why)
        log.warning("%s: %s; they are used for %s", source.name, why, shown(source.video.name))
    return folder


def _crops(config: dict[str, Any], folder: str) -> list[list[int]]:
    """The crops x1, x2, y1, y2 of a project: that of the labelled images in a folder, and that of analyses."""
    videos = config["video_sets"].items() if isinstance(config.get("video_sets"), dict) else ()
    texts = [of.get("crop") for key, of in videos if PureWindowsPath(str(key)).stem == folder and isinstance(of, dict)]
    texts.append(config.get("cropping") and [config.get(key) for key in ("x1", "x2", "y1", "y2")])
    return [crop for text in texts if len(crop := list(map(int, re.findall(r"\d{1,9}", str(text))))) == 4]


def _origin_of_results(source: Source) -> tuple[int, int] | None:
    """The corner of the crop that was analysed, from the metadata. ``config.yaml`` may have changed since."""
    stem = re.sub("(_el|_bx|_sk)?(_filtered|filtered)?$", "", source.path.stem)
    folders, endings = (source.path.parent, source.video.parent), ("_meta.pickle", "includingmetadata.pickle")
    files = [file for folder in folders for end in endings if (file := folder / (stem + end)).is_file()]
    crops = (integers_under("cropping_parameters", bytes_of(file)) for file in files)
    return next(((crop[0], crop[2]) for crop in crops if len(crop) == 4), None)


def _origin_of_image(source: Source, crops: list[list[int]], folder: str, image: str) -> tuple[int, int] | None:
    """The corner of a labelled image in its frame, if the image is there. Only its size shows which crop it has."""
    file = source.path.parent / image
    if source.path.parent.name != folder or not file.is_file() or not (size := image_size(bytes_of(file))):
        return None
    height, width = source.meta.original_size
    for left, right, top, bottom in ([0, width, 0, height], *crops):
        if size == (min(bottom, height) - top, min(right, width) - left):
            return left, top
    why = f"the labelled images have {size[1]}x{size[0]} pixels, so they were cropped or are of another video"
    raise InputError(f"{source.name} does not fit {source.meta.name}", why, "enter their crop in config.yaml")


def _assumed(source: Source, crops: list[list[int]]) -> tuple[int, int]:
    left, top = next(((crop[0], crop[2]) for crop in crops if crop[0] or crop[2]), (0, 0))
    if left or top:
        log.warning("%s: labels are moved by (%d, %d), the corner of the crop in config.yaml", source.name, left, top)
    return left, top


def _frame_numbers(source: Source) -> Callable[[str], int | None]:
    """From an image's name to its frame: its place if the video consists of these images, else its number."""
    own = image_files(source.entry.path) if source.entry and source.entry.kind == "images" else []
    places = {path.name: t for t, path in enumerate(own)}

    def frame_of(image: str) -> int | None:
        number = re.search(r"(?<![0-9])([0-9]{1,9})\.\w+$", image)
        return places.get(image, int(number[1]) if number else None)

    return frame_of


def _config(source: Source) -> dict[str, Any]:
    """The ``config.yaml`` of the project that contains the table or the video; empty if there is none."""
    near = *source.path.absolute().parents[:2], source.video.parent
    for file in (folder.parent / "config.yaml" for folder in near if folder.name in ("labeled-data", "videos")):
        if file.is_file():
            try:
                return read_yaml(file)
            except ConfigError as error:
                log.warning("%s is read without its skeleton and crop: %s", source.name, error)
    return {}
