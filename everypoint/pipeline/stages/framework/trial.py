"""Where a job writes if the user has edited its printed command. Such a trial touches no run's results and no store."""

import itertools
import os
from pathlib import Path

from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, files_in, load_key
from everypoint.base.artifacts.runs.records import Records, entries_in
from everypoint.base.artifacts.runs.result import KEYED
from everypoint.data.video.sources.content import cached_sha256, content_of
from everypoint.errors import InputError, shown
from everypoint.pipeline.stages.framework.declaration import Step
from everypoint.pipeline.stages.framework.keyed import owner_of
from everypoint.pipeline.stages.framework.video import CACHE

TRIALS = "trials"  # in the working directory
RUN_VARIABLE = "EVERYPOINT_FROZEN_RUN"  # which the jobs of a run have, and pasted commands lack


def is_in_results(path: Path, video: str, folder: str) -> bool:
    """Whether a path lies in ``VIDEO/FOLDER``, as the results and the logs of a run do."""
    return (video, folder) in itertools.pairwise(Path(os.path.abspath(path)).parts)


def default_output(step: Step, key: Key) -> Path:
    """The output of a trial whose ``--output`` is still that of a run."""
    return Path(TRIALS, step.video.name, f"{step.stage.name}-{key.digest}", step.part, step.stage.result)


def check_output(step: Step, output: Path) -> None:
    """Raise :class:`InputError` unless the output's folder is empty, an unfinished trial, or this step's result."""
    stage, folder = step.stage, step.stage.folder_of(output)
    key = load_key(folder / KEY_FILE)
    is_of_a_run = folder.parts[:1] != (TRIALS,) and any(map(KEYED.fullmatch, folder.resolve().parts[-2:]))
    is_unfinished = key is not None and not key.files and not is_of_a_run
    own = key.files if key and (key.owner, key.parts.get("stage")) == (owner_of(step), stage.folder) else {}
    has_other_files = not is_unfinished and set(files_in(folder, ["*"])).difference(own)
    if has_other_files or (stage.outputs and output.name != stage.result):
        why = f"{stage.name} chooses the names of its files, and needs a folder without any others"
        example = Path(TRIALS, "mine", stage.result)
        raise InputError(f"{shown(output)} cannot be the output", why, f"pass a path such as --output {example}")


@retried
def is_as_recorded(path: Path, *, with_siblings: bool = False) -> bool:
    """Whether an input has the content that its key file records; True without one.

    Stages also read the other files of a result, such as ``video.json``. They count ``with_siblings``.
    """
    folder = path if path.is_dir() else path.parent
    names = _recorded_files(folder) if with_siblings or path.is_dir() else {path.name} & _recorded_files(folder)
    records = Records(entries_in(folder), lambda file: cached_sha256(file, Path(CACHE)))
    readable = (folder / name for name in names if os.access(folder / name, os.R_OK))  # the job reports the others
    return all(map(records, readable))


def input_key(path: Path) -> Key:
    """The key of a trial's input. A file that no job has written in this form counts by its content."""
    if not path.exists():
        raise InputError(f"the input {shown(path)} does not exist", cure="run the jobs before this one")
    folder = path if path.is_dir() else path.parent
    key, names = load_key(folder / KEY_FILE), _recorded_files(folder)
    is_result = bool(names) and (path.is_dir() or path.name in names)
    if key and is_result and is_as_recorded(path, with_siblings=True):
        return key
    return Key.of({"files": content_of([folder / name for name in sorted(names)] if is_result else [path], None)}, {})


def _recorded_files(folder: Path) -> set[str]:
    """The existing files that the key file in a folder lists."""
    key = load_key(folder / KEY_FILE)
    return {name for name in (key.files if key else ()) if (folder / name).is_file()}
