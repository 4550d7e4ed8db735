"""Load the named arrays of a user's file or folder: npz, npy, torch.save or pickle. No code in them can run."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.atomic import load_npy, load_npz
from everypoint.base.artifacts.external import names
from everypoint.base.artifacts.pickles import load_arrays_pickle
from everypoint.base.artifacts.weights import first_sentence, torch_index
from everypoint.errors import InputError, shown

Arrays = dict[str, np.ndarray]

SUFFIXES = (".npz", ".pt", ".pth", ".npy", ".pkl")
UNNAMED = "arr_{}"  # as numpy.savez calls arrays without a name
CURE = "save the arrays with numpy.savez or torch.save"
_BESIDE_TRACKS = (*names.ANY_VISIBILITY, *names.VALID, *names.UNCERTAINTY_LOGITS, *names.QUERIES, *names.FRAME_SIZE)
_TRACKS_WORD = re.compile(f"(?<![a-z])(?:{'|'.join(names.TRACKS)})(?![a-z])", re.IGNORECASE)
_DINO_TRACKER_FILE = re.compile(r"trajectories_([0-9]+)\.npy")


def load_arrays(path: Path) -> Arrays:
    """The arrays of a file by name. A file with a single array is joined by the files that belong to it.

    A folder has one file per array, named after it, or is a data folder of DINO-Tracker.
    Raises :class:`InputError` if a file is missing or damaged, or contains anything but plain data.
    """
    if path.is_dir():
        return _load_folder(path)
    arrays = _load_file(path)
    return _load_files(_companions(path)) | arrays if len(arrays) == 1 else arrays


def _load_file(path: Path) -> Arrays:
    suffix = path.suffix.lower()
    if path.is_file() and (suffix in (".pt", ".pth") or torch_index(path)):
        return _named(_load_torch(path))
    if path.is_file() and (suffix == ".pkl" or _is_npy_of_objects(path)):
        return _named(load_arrays_pickle(path))
    return _named(load_npy(path, cure=CURE)) if suffix == ".npy" else load_npz(path, cure=CURE)


def _load_files(files: Mapping[str, Path]) -> Arrays:
    """The arrays of several files. An array that is alone in its file gets the name under which the file is given."""
    merged: Arrays = {}
    for name, file in files.items():
        arrays = _load_file(file)
        merged |= {name: next(iter(arrays.values()))} if len(arrays) == 1 else arrays
    return merged


def _is_npy_of_objects(path: Path) -> bool:
    """Whether ``numpy.save`` has written a dict into this file."""
    try:
        with open(path, "rb") as file:
            return np.lib.format.read_magic(file) == (1, 0) and np.lib.format.read_array_header_1_0(file)[2].hasobject
    except OSError, ValueError:
        return False


def _load_torch(path: Path) -> Any:
    from everypoint.base.artifacts.external.torch_files import load_torch

    try:
        return load_torch(path)
    except Exception as error:  # torch raises many kinds of errors for hostile or damaged files
        why = f"it is damaged, or contains other objects than tensors ({first_sentence(error)})"
        raise InputError(f"{shown(path)} cannot be read", why, "save only tensors with torch.save") from error


def _named(content: Any) -> Arrays:
    """The arrays in a dict, in a tuple as trackers return it, or a single one. Other values are left out."""
    if not isinstance(content, Mapping):
        items = content if isinstance(content, (tuple, list)) else [content]
        content = {UNNAMED.format(number): item for number, item in enumerate(items)}
    arrays = {str(name): _as_array(value) for name, value in content.items()}
    return {name: array for name, array in arrays.items() if array is not None}


def _as_array(value: Any) -> np.ndarray | None:
    if hasattr(value, "detach"):  # a tensor; numpy has no bfloat16
        return np.asarray((value.float() if value.is_floating_point() else value).detach().to_dense())
    if isinstance(value, (tuple, list)) and all(isinstance(item, (int, float)) for item in value):
        return np.array(value)
    return value if isinstance(value, np.ndarray) else None


def _companions(path: Path) -> dict[str, Path]:
    """The files that belong to a file of tracks, by array name: ``dog_visibility.npy`` beside ``dog_tracks.npy``."""
    word = _TRACKS_WORD.search(path.stem)
    before, after = (path.stem[: word.start()], path.stem[word.end() :]) if word else (f"{path.stem}_", "")
    folder = path.absolute().parent
    # DINO-Tracker saves its occlusions in a sibling folder, with "occlusions" instead of "trajectories" in its name.
    folders = {folder, folder.with_name(folder.name.replace("trajectories", "occlusions"))} if folder.name else {folder}
    found = {}
    for file in sorted(file for one in folders for file in _files_in(one)):
        name = file.stem.removeprefix(before).removesuffix(after)
        if file.stem == before + name + after and names.find([name], _BESIDE_TRACKS):
            found[name] = file
    return found


def _files_in(folder: Path) -> list[Path]:
    return sorted(file for file in folder.glob("[!.]*") if file.suffix.lower() in SUFFIXES)


def _load_folder(folder: Path) -> Arrays:
    files = {file.stem: file for file in _files_in(folder)}
    if name := names.find(files, names.TRACKS):
        others = {other: file for other, file in files.items() if names.find([other], _BESIDE_TRACKS)}
        return _load_files((others or _companions(files[name])) | {name: files[name]})
    for inner in (folder / "trajectories", folder):
        matches = (_DINO_TRACKER_FILE.fullmatch(file.name) for file in _files_in(inner))
        if by_frame := {int(match[1]): inner / match[0] for match in matches if match}:
            return _concatenated(folder, [load_arrays(by_frame[frame]) for frame in sorted(by_frame)])
    if (grid := folder / "grid_trajectories" / "grid_trajectories.npy").is_file():
        return load_arrays(grid)
    raise InputError(f"the folder {shown(folder)} contains no tracks", cure="name the file, or call it tracks.npz")


def _concatenated(folder: Path, parts: list[Arrays]) -> Arrays:
    """Join DINO-Tracker's arrays [N, T, ...] of all query frames. That is the order of TAP-Vid's strided queries."""
    try:
        return {name: np.concatenate([part[name] for part in parts]) for name in set().union(*parts)}
    except (KeyError, ValueError) as error:
        why = "each query frame needs trajectories and occlusions of the same frames"
        raise InputError(f"the files in {shown(folder)} do not belong together", why) from error
