"""DeepLabCut's ``CollectedData`` tables and its results. Frames count from 0; the first pixel's centre is (0, 0)."""

import dataclasses
import functools
import itertools
import logging
import re
from collections.abc import Callable, Iterator
from pathlib import Path, PureWindowsPath
from typing import Any

import numpy as np

from everypoint.base.artifacts.pickles import integers_under
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.data.points.images import LabelledImage, check_images
from everypoint.data.points.labels import Cells, Collected, Labels, Source
from everypoint.data.points.numbers import MISSING
from everypoint.data.points.projects import LABELLED, is_folder_of, project_folder, table_of, tables_in
from everypoint.data.points.query_rows import text_in
from everypoint.data.points.table import NAMES, TITLE_LINES, Table, plain
from everypoint.data.points.visibility import Status
from everypoint.data.video.decoding.image_header import image_size
from everypoint.data.video.decoding.images import decode_image
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.timing.photos import photos_in
from everypoint.errors import ConfigError, InputError, some

NETWORKS = ("dlc", "deepcut")  # how the names of scorers that are no people start
SETTINGS = ("skeleton", "video_sets", "cropping", "x1", "x2", "y1", "y2")  # what we read of a project's config.yaml
ALONE = "single"  # the individual that has the unique body parts
# Lightning Pose's third column, as in COCO.
VISIBLE: dict[float, Status] = {0: Status.UNLABELLED, 1: Status.OCCLUDED, 2: Status.VISIBLE}
_LEVEL = re.compile(r"\b(?:scorer|bodyparts|coords)\b", re.IGNORECASE)

log = logging.getLogger(__name__)

Columns = dict[tuple[str, str], dict[str, int]]  # individual and body part -> the columns of x, y and others


def read(source: Source) -> Labels | None:
    """Read a table, the CSV twin of an ``.h5``, or the video's table in the folder of a project."""
    source = dataclasses.replace(source, path=path) if (path := _table_file(source)) != source.path else source
    table = next((of for of in source.sheet.tables({}) if of.header and plain(of.header[0]) == "scorer"), None)
    if table is None or not (columns := _columns(rows := table.rows())):
        _refuse_changed_header(source)
        return None
    if any("z" in of for of in columns.values()):
        why = "its positions are 3-D, in the unit of the cameras' calibration"
        raise InputError(f"{source.name} cannot be used", why, "import the table of one camera")
    first, found = min(min(of.values()) for of in columns.values()), Collected(source)
    points = [(found.point(*name), of) for name, of in columns.items()]
    folder, frame_of = _folder(source, table, first), _frame_numbers(source)
    name, scorer, config = source.path.name.lower(), table.header[first].lower(), _config(source.path, source.video)
    predicted = not folder or name.startswith("machinelabels") or scorer.startswith(NETWORKS) or _is_rated(table)
    # Refined labels keep their old likelihood.
    status = Status.PREDICTED if predicted and "collecteddata" not in name else Status.VISIBLE
    is_ours = scorer in ("everypoint", "everypoint_uncropped")
    crops = [] if is_ours else _crops(config, lambda name: name == folder)
    assumed = functools.cache(lambda: _assumed(source, crops, known=bool(config) or is_ours))
    origin = None if folder else _origin_of_results(source.path, source.video)
    images: dict[int, LabelledImage] = {}
    with Cells(table) as cells:
        for line, row in rows:
            own, image = _image(row[:first])
            if own != folder:
                continue
            t = frame_of(image) if "." in image else cells.frame(image, line)
            if t is None:
                raise table.wrong(line, f"{shown(image)[:80]!r} has no frame number in its name, as img012.png has")
            file = source.path.parent / image
            if has_image := source.path.parent.name == folder and file.is_file():
                images[t] = image, functools.partial(_decoded, file), *_origin_of_image(source, crops, file)
            left, top = images[t][2:] if has_image else _in_frame(source, origin or assumed(), scorer)
            for point, of in points:
                value = {name: cells.number(row[k], line) for name, k in of.items()}
                if (flag := VISIBLE.get(np.nan_to_num(value.get("visible", 2), nan=2))) is None:
                    raise table.wrong(line, f"visible is {value['visible']:g}, but it must be 0, 1 or 2")
                found.add(point, t, value["x"] + left, value["y"] + top, flag or status, value.get("likelihood", 1))
    check_images(source, images)
    bones = config["skeleton"] if isinstance(config.get("skeleton"), list) else []
    return found.labels((str(of[0]), str(of[1])) for of in bones if isinstance(of, list) and len(of) == 2)


def _table_file(source: Source) -> Path:
    path = source.path
    if (project := project_folder(path)) and len(tables := tables_in(path, source.video)) != 1:
        folder = project / LABELLED / source.video.stem
        why = f"there are {len(tables)} tables CollectedData_SCORER.csv in {shown(folder)}"
        raise InputError(f"{shown(path)} cannot be read as labels", why, "name the table itself")
    if (table := table_of(path, source.video)).suffix.lower() == ".h5":  # pandas would unpickle parts of the file
        cure = "save it as CSV (deeplabcut.analyze_videos_converth5_to_csv)"
        raise InputError(f"{source.name} is not read", "DeepLabCut's HDF5 files can run code when opened", cure)
    return table


def _refuse_changed_header(source: Source) -> None:
    """Raise :class:`InputError` for an unreadable table in which several lines name a level of DeepLabCut's header."""
    lines = itertools.islice(source.sheet.lines(), TITLE_LINES)
    levels = {match[0].lower() for line in lines if (match := _LEVEL.search(line))}
    if len(levels) > 1 and not source.sheet.find(NAMES):
        why = "it seems to be a table of DeepLabCut whose columns were reordered, or whose header was changed"
        cure = "start the header's lines with scorer, bodyparts and coords, and give each body part an x and a y"
        raise InputError(f"{source.name} cannot be read", why, cure)


def _columns(rows: Iterator[tuple[int, list[str]]]) -> Columns:
    """Take the rest of the header from the rows; empty if it is not DeepLabCut's."""
    levels: dict[str, list[str]] = {}
    for _, (_, cells) in zip(range(3), rows, strict=False):
        levels[plain(cells[0])] = list(map(text_in, cells))
        if "coords" in levels:
            break
    columns: Columns = {}
    for k, coordinate in enumerate(map(plain, levels.get("coords", []) if "bodyparts" in levels else [])):
        if coordinate in ("x", "y", "z", "likelihood", "visible"):
            individual = levels["individuals"][k] if "individuals" in levels else ""
            columns.setdefault(("" if individual == ALONE else individual, levels["bodyparts"][k]), {})[coordinate] = k
    return {name: of for name, of in columns.items() if {"x", "y"} <= of.keys()}


def _is_rated(table: Table) -> bool:
    """Whether every position has a likelihood, as in the output of a network. A person's labels have none."""
    columns = _columns(rows := table.rows()).values()
    return all(
        "likelihood" in of and row[of["likelihood"]].strip().lower() not in MISSING
        for _, row in rows
        for of in columns
        if row[of["x"]].strip().lower() not in MISSING
    )


def _image(index: list[str]) -> tuple[str, str]:
    """The folder and the name of a row's image. Older versions write its path into one cell; results have a number."""
    *_, folder, image = ["", *re.split(r"[/\\]", "/".join(cell.strip() for cell in index))]
    return folder, image


def _folder(source: Source, table: Table, index_columns: int) -> str:
    """Which folder of images belongs to the video; empty for results, whose name is the video's and the scorer's."""
    folders = list(filter(None, dict(_image(cells[:index_columns]) for _, cells in table.rows())))
    scorer, stem = table.header[index_columns], source.video.stem
    analysed = scorer.lower().startswith(NETWORKS) and re.match(rf"(.+?)[-_. ]*{re.escape(scorer)}", source.path.name)
    videos = folders or ([analysed[1]] if analysed else [])
    own = [name for name in videos if name == stem] or [of for of in videos if is_folder_of(of, source.video)]
    needs_name = len(videos) > 1 if source.entry is None else bool(videos)  # frames in memory take the only video
    if needs_name and not own:
        cure = f"if the video was renamed, correct its name in the table's {'rows' if folders else 'name'}"
        raise InputError(f"{source.name} has no labels of {shown(stem)}", f"they are of {shown(some(videos, 3))}", cure)
    return (own or folders)[0] if folders else ""


def _crops(config: dict[str, Any], is_chosen: Callable[[str], bool]) -> list[list[int]]:
    """The crops x1, x2, y1, y2 of a project: those of the labelled images in chosen folders, and that of analyses."""
    videos = config["video_sets"].items() if isinstance(config.get("video_sets"), dict) else ()
    chosen = [of for key, of in videos if is_chosen(PureWindowsPath(str(key)).stem)]
    texts = [of.get("crop") for of in chosen if isinstance(of, dict)]
    texts.append(config.get("cropping") and [config.get(key) for key in ("x1", "x2", "y1", "y2")])
    return [crop for text in texts if len(crop := list(map(int, re.findall(r"\d{1,9}", str(text))))) == 4]


def _origin_of_results(table: Path, video: Path) -> tuple[int, int] | None:
    """The corner of the crop that was analysed, from the metadata. ``config.yaml`` may have changed since."""
    stem = re.sub("(_el|_bx|_sk)?(_filtered|filtered)?$", "", table.stem)
    folders, endings = (table.parent, video.parent), ("_meta.pickle", "includingmetadata.pickle")
    files = [file for folder in folders for end in endings if (file := folder / (stem + end)).is_file()]
    crops = (integers_under("cropping_parameters", bytes_of(file)) for file in files)
    return next(((crop[0], crop[2]) for crop in crops if len(crop) == 4), None)


def _in_frame(source: Source, corner: tuple[int, int], scorer: str = "") -> tuple[int, int]:
    """Convert a position in DeepLabCut's frames, which lack the container's crop, to ours.

    Tables with the scorer ``everypoint`` count from the crop's corner already.
    """
    return corner if scorer == "everypoint" else (corner[0] - source.crop.left, corner[1] - source.crop.top)


def _decoded(file: Path) -> np.ndarray:
    return decode_image(bytes_of(file), shown(file.name))


def _origin_of_image(source: Source, crops: list[list[int]], file: Path) -> tuple[int, int]:
    """The corner of a labelled image in its frame. Only its size shows which crop it has."""
    size = image_size(bytes_of(file)) or _decoded(file).shape[:2]
    if size == source.meta.original_size:
        return 0, 0
    height, width = source.crop.around(source.meta.original_size)
    for left, right, top, bottom in ([0, width, 0, height], *crops):
        if size == (min(bottom, height) - top, min(right, width) - left):
            return _in_frame(source, (left, top))
    why = f"the labelled images have {size[1]}x{size[0]} pixels, so they were cropped or are of another video"
    raise InputError(f"{source.name} does not fit {source.meta.name}", why, "enter their crop in config.yaml")


def _assumed(source: Source, crops: list[list[int]], *, known: bool) -> tuple[int, int]:
    """Guess the crop's corner from config.yaml, with a warning. ``known``: the project has been found."""
    if not known:
        cure = "if the video was cropped in DeepLabCut, import the table from there"
        log.warning("%s is not in its project, so it is read as uncropped; %s", source.name, cure)
    left, top = next(((crop[0], crop[2]) for crop in crops if crop[0] or crop[2]), (0, 0))
    if left or top:
        log.warning("%s: labels are moved by (%d, %d), the corner of the crop in config.yaml", source.name, left, top)
    return left, top


def _frame_numbers(source: Source) -> Callable[[str], int | None]:
    """A function from an image's name to its frame: its index in the video's folder, else its number."""
    own = photos_in(entry.path, entry.clock).files if (entry := source.entry) and entry.kind == "images" else []
    places = {path.name: t for t, path in enumerate(own)}

    def frame_of(image: str) -> int | None:
        number = re.search(r"(?<![0-9])([0-9]{1,9})\.\w+$", image)
        return places.get(image, int(number[1]) if number else None)

    return frame_of


def _config(table: Path, video: Path) -> dict[str, Any]:
    """The ``SETTINGS`` of the project that contains the table or the video; empty if there is none."""
    near = *table.absolute().parents[:2], video.parent
    for file in (folder.parent / "config.yaml" for folder in near if folder.name in ("labeled-data", "videos")):
        if file.is_file():
            try:
                if found := {key: value for key, value in read_yaml(file).items() if key in SETTINGS}:
                    return found
            except ConfigError as error:
                log.warning("%s is read without its skeleton and crop: %s", shown(table.name), error)
    return {}


def surroundings(table: Path, video: Path) -> list[Any]:
    """The skeleton and crops that a DeepLabCut table takes from other files; empty for any other table."""
    try:
        if b"scorer" not in bytes_of(table, 32).replace(b"\0", b"").lower():
            return []
        config = _config(table, video)
        crops = _crops(config, lambda name: is_folder_of(name, video))
        found = [config.get("skeleton"), crops, _origin_of_results(table, video)]
    except InputError:  # the job that reads the table explains that
        return []
    return found if any(found) else []
