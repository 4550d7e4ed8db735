"""The command line of a step: ``everypoint stage NAME`` with one flag per argument of the stage's function.

Results of other stages and the user's files are paths. Options and the source are JSON.
If the user has edited them or the content of an input, the job is a trial, whose result belongs to no run.
"""

import argparse
import contextlib
import functools
import json
import logging
import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, get_origin

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.key import Key, load_finished_key
from everypoint.base.artifacts.runs.result import documented_path, with_other_keys
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.base import NAMING, Method, Options, method_from, type_arguments
from everypoint.config.trackers import Preset, parse_preset
from everypoint.config.user import Config
from everypoint.data.video.cache import stamp_of
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.source_files import names_excluded_from_hash, source_files
from everypoint.errors import ArtifactError, InputError, ResourceError, shown, some
from everypoint.pipeline.jobs.job import Job, add_job_flags, job_of
from everypoint.pipeline.stages.framework import trial
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step
from everypoint.pipeline.stages.framework.expected_files import ExpectedFiles
from everypoint.pipeline.stages.framework.keyed import KeyedResult
from everypoint.pipeline.stages.framework.keys import Keys, shot_of, weight_file, weights_of
from everypoint.pipeline.stages.framework.publishing import finished_key, retire_others
from everypoint.pipeline.stages.framework.video import CACHE, Video

OF_THE_JOB = ("output", "part", "device", "threads", "digest", "video", "preset", "earlier")  # no step has these
IN_PROCESS = ("footage", "labels", "whole", "table")  # arguments that only Python can pass
RESTORING = "the store has its result"

logger = logging.getLogger(__name__)


def words_of(step: Step) -> list[str]:
    """The flags for the arguments of a step, except its inputs."""
    values = {name: value for name, value in step.arguments.items() if name not in step.stage.input_names}
    names = {"video": step.video.name, "name": step.name, "part": step.part}
    return flags_of(values | names)


def flags_of(values: Mapping[str, Any]) -> list[str]:
    """One word ``--name=value`` for each value that is not empty."""
    return [f"{_flag(name)}={_text(value)}" for name, value in values.items() if value]


def checksum_of(words: Iterable[str], inputs: Mapping[str, Iterable[str | Path]]) -> str:
    """A digest of the :func:`words_of` a step and of its inputs, whose last two names have their keys."""
    names = [(name, Path(path).parts[-2:]) for name in sorted(inputs) for path in inputs[name]]
    return fingerprint_of([ascii(sorted(words)), ascii(names)])[:8]


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def _text(value: Any) -> str:
    if isinstance(value, str | Path):
        return str(value)
    plain = brief(value) if isinstance(value, Options) else value.to_json() if isinstance(value, Entry) else value
    return json.dumps(plain, separators=(",", ":"), default=str)


def brief(options: Options) -> dict[str, Any]:
    """The values from which options can be made again: those that choose a class, and those that are no defaults."""
    plain, found = options.model_dump(mode="json"), {}
    for name, field in type(options).model_fields.items():
        if (value := getattr(options, name)) != field.get_default(call_default_factory=True) or name in NAMING:
            found[name] = brief(value) if isinstance(value, Options) else plain[name]
    return found


def _value(text: str, hint: Any) -> Any:
    """The reverse of :func:`_text` for an argument of this type."""
    types = [hint, *type_arguments(hint)]
    origins = set(map(get_origin, types))
    if dict in origins:
        return {name: path and Path(path) for name, path in json.loads(text).items()}
    if Sequence in origins:
        return list(map(Path, json.loads(text)))
    if Path in types or str in types:
        return Path(text) if Path in types else text
    plain = json.loads(text)
    if Entry in types:
        return Entry.from_json(plain)
    kind = next((of for of in types if isinstance(of, type) and issubclass(of, Options)), None)
    if kind is None:
        return plain
    if issubclass(kind, Preset):
        return parse_preset(plain)
    return (
        method_from(kind, plain) if issubclass(kind, Method) and "kind" not in kind.__annotations__ else kind(**plain)
    )


def parser_of(stage: Stage) -> argparse.ArgumentParser:
    """The parser of a stage's command."""
    parser = argparse.ArgumentParser(
        f"everypoint stage {stage.name}", description=stage.run.__doc__, allow_abbrev=False
    )
    for name in stage.types:
        if name in stage.input_names:
            parser.add_argument(_flag(name), nargs="*", type=Path, default=[], metavar="PATH")
        elif name not in (*OF_THE_JOB, *IN_PROCESS):
            parser.add_argument(_flag(name))
    parser.add_argument("--output", type=Path, required=True, help="the first output; the others lie beside it")
    parser.add_argument("--name", default="", help="of the preset or method")
    parser.add_argument("--part", default="", help="of the work, such as 2of4")
    parser.add_argument("--key", required=True, help="that the options and files must give")
    parser.add_argument("--checksum", help="of the planned flags; with other flags, the job is a trial")
    parser.add_argument("--store", type=Path, required=True, help="which is asked first, and gets the result")
    parser.add_argument("--force", nargs="?", const=True, help="compute the result even if the store has it")
    parser.add_argument("--plugin-code", type=json.loads, default={}, help="the versions of plug-ins")
    parser.add_argument("--source-state", type=json.loads, help="the source's content when the run started")
    parser.add_argument("--why", help="the job runs, for its log")
    add_job_flags(parser)
    return parser


def arguments_in(stage: Stage, flags: argparse.Namespace) -> dict[str, Any]:
    """The reverse of :func:`words_of`."""
    return {name: _value(text, stage.types[name]) for name, text in _texts_in(stage, flags).items()}


def _texts_in(stage: Stage, flags: argparse.Namespace) -> dict[str, str]:
    names = (name for name in stage.types if name not in (*OF_THE_JOB, *IN_PROCESS, *stage.input_names))
    return {name: text for name in names if (text := getattr(flags, name)) is not None}


class Command:
    """One call of ``everypoint stage``. It derives its key from its own arguments, and writes no other."""

    def __init__(self, stage: Stage, words: Sequence[str]) -> None:
        self._stage, self._flags = stage, parser_of(stage).parse_args(words)
        flags = self._flags
        self._inputs: dict[str, list[Path]] = {of: paths for of in stage.input_names if (paths := getattr(flags, of))}
        self._folder = stage.folder_of(flags.output)
        inputs = [path for paths in self._inputs.values() for path in paths]
        own_words = flags_of(_texts_in(stage, flags) | {"video": flags.video, "name": flags.name, "part": flags.part})
        self._is_trial = flags.checksum != checksum_of(own_words, self._inputs)
        if not (self._is_trial or os.environ.get(trial.RUN_VARIABLE) or flags.why == RESTORING):
            self._is_trial = not all(trial.is_as_recorded(path, with_siblings=True) for path in inputs)
        if self._is_trial:
            flags.plugin_code, flags.source_state = {}, None  # it reads the files as they are now
            if flags.log and trial.is_in_results(flags.log, flags.video, "logs"):
                flags.log = None
        own: dict[str, Any] = {"fingerprint": flags.key, "has_key": self._is_finished}
        self._stamps: dict[Path, list[int]] = {}  # of the user's files, when they last gave the wanted key
        self.job: Job = job_of(flags, stage.name, inputs=inputs, outputs=[flags.output], **own)

    def run(self) -> None:
        """Restore or compute the result. Options are parsed only now, since a plug-in may start CUDA."""
        flags, step = self._flags, self._step
        if self._is_trial:
            self._run_trial()
            return
        if not self._is_for_a_run:
            trial.check_output(step, flags.output)
        if flags.why:
            logger.info("this job runs because %s", flags.why)
        store = Store(flags.store)
        result = KeyedResult.of(step, Key(flags.key), self._folder, store, is_forced=bool(flags.force))
        result.make(retried(lambda: self._compute(flags.output, result.key)), self._derive, self._verify)
        if not step.stage.is_published:  # else the former result is in use until this one is published
            with contextlib.suppress(ResourceError):  # the job must not fail, since Snakemake would delete its result
                retire_others(step.stage, self._folder, store)

    def _run_trial(self) -> None:
        """Compute what the edited flags ask for, under the key that they give."""
        stage, flags, step = self._stage, self._flags, self._step
        if flags.why == RESTORING:
            why = "it only copies a stored result, and so may lack inputs"
            cure = f"print the whole command with `snakemake -n -p --forcerun {stage.name}`"
            raise InputError("this command cannot be tried with other flags", why, cure)
        inputs = {name: list(map(trial.input_key, paths)) for name, paths in self._inputs.items()}
        step.video.shot = shot_of(inputs)
        key = Keys().derive(step, inputs)
        output = trial.default_output(step, key) if self._is_for_a_run else flags.output
        trial.check_output(step, output)
        what = f"a trial that writes {shown(output)} and changes no run"
        sys.stderr.write(f"This command or one of its inputs was edited, so it is {what}.\n")
        if key.digest == flags.key:
            why = "Options of earlier stages take effect only in their own jobs"
            sys.stderr.write(f"The edit does not affect the result of {stage.name}. {why}.\n")
        result = KeyedResult.of(step, key, stage.folder_of(output), None)
        result.make(lambda: self._compute(output, result.key), lambda: key)
        sys.stderr.write(f"The result of this trial is {shown(output)}\n")

    @property
    def _is_for_a_run(self) -> bool:
        """Whether ``--output`` has the planned key, or is a documented path."""
        flags = self._flags
        return flags.key in str(flags.output) or trial.is_in_results(flags.output, flags.video, self._stage.folder)

    def _is_finished(self) -> bool:
        found = load_finished_key(self._folder)
        return bool(found and found.digest.startswith(self._flags.key)) and not self._is_trial

    @functools.cached_property
    def _step(self) -> Step:
        stage, flags = self._stage, self._flags
        values = arguments_in(stage, flags)
        own = {"frames": values["options"]} if stage.role is Role.DECODING else {}
        config = Config.model_validate({}).model_copy(update=own | {"plugin_code": flags.plugin_code})
        video = Video(config, flags.video, values.get("entry"), cache=Path(CACHE))
        video.planned_content = flags.source_state and flags.source_state[0]
        return Step(stage, video, values, flags.name, part=flags.part)

    def _derive(self) -> Key:
        """The key of the step as its files are now; raises :class:`InputError` unless it is the wanted one."""
        step, wanted, state = self._step, self._flags.key, self._flags.source_state
        inputs = self._input_keys
        if state and self._reads_source:
            content, snapshot, has_end = state
            paths, skipped = source_files(step.entry), names_excluded_from_hash(step.entry)
            ExpectedFiles(paths, content, Path(CACHE), snapshot, has_end, skipped).check()
        step.video.shot = shot_of(inputs)
        # The plan has chosen whether the optional weights count, so take the key that it has named.
        key = Keys(lacks_weights=lambda _, key: key.digest != wanted).derive(step, inputs)
        files = [*step.files(), *filter(None, (weight_file(name) for name, _ in weights_of(step)))]
        if key.digest == wanted:
            source = source_files(step.entry) if state and self._reads_source else []
            self._stamps = {path: stamp_of(path) for path in (*source, *files)}
            return key
        if self._flags.why == RESTORING:
            raise InputError(
                f"the stored result of {step.stage.name} is damaged or gone", cure="run again to compute it"
            )
        what = f"{some(list(map(shown, files)), 4)} has" if files else "the inputs, the options or everypoint have"
        raise InputError(f"{what} changed since the run started", cure="run again")

    def _verify(self) -> None:
        """Raise :class:`InputError` if a file has changed while the job ran. One that is only gone has been read."""
        now = {path: stamp_of(path) for path in self._stamps}
        gone = {path for path, stamp in now.items() if self._stamps[path] and not stamp}
        if not gone or any(now[path] != self._stamps[path] for path in now.keys() - gone):
            self._derive()

    @functools.cached_property
    def _input_keys(self) -> dict[str, list[Key]]:
        """The keys of the inputs. They are read once, since the user may delete an input that the job has read."""
        for path in (path for paths in self._inputs.values() for path in paths if not trial.is_as_recorded(path)):
            raise ArtifactError(f"{path} is damaged or edited", "it does not match its key file", "run again")
        return {
            name: [finished_key(path if path.is_dir() else path.parent) for path in paths]
            for name, paths in self._inputs.items()
        }

    @functools.cached_property
    def _reads_source(self) -> bool:
        """Whether the job may open the user's video, and not only its stored frames."""
        frames = self._inputs.get("frames")
        return not frames or self._stage.reads_source(self._step, frames[0].parent)

    def _compute(self, output: Path, key: Key) -> None:
        stage, flags, values = self._stage, self._flags, dict(self._step.arguments)
        values |= {name: stage.as_argument(name, paths) for name, paths in self._inputs.items()}
        values |= {"output": output, "part": flags.part, "device": self.job.device, "threads": flags.threads}
        values |= {"digest": key.digest, "video": flags.video, "preset": flags.name}
        if "earlier" in stage.types and not (flags.force or self._is_trial):
            values["earlier"] = self._earlier()
        stage.call(values)

    def _earlier(self) -> Path | None:
        """The folder of the result that this one replaces, if only its options or the user's files were others."""
        wanted = self._derive().parts
        for folder in (documented_path(self._folder), *with_other_keys(self._folder)):
            if found := load_finished_key(folder):
                shared = (found.parts.keys() | wanted.keys()) - {"options", "files"}
                if all(found.parts.get(part) == wanted.get(part) for part in shared):
                    return folder
        return None
