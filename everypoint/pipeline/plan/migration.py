"""Finds the results of release 0.7 that were made as a step would make them now, so that they get its key.

That release kept Snakemake's record of each file in ``VIDEO/records``: the names of its inputs, and its parameters as
an unnamed list. Options that have been deleted since are ignored. Results of older releases are computed again.
"""

from __future__ import annotations

import ast
import base64
import contextlib
import functools
import hashlib
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import KEY_FILE
from everypoint.config.base import Options, added_options
from everypoint.config.extensions.used import plugins_in
from everypoint.data.video.cache import recall
from everypoint.data.video.sources.content import content_by
from everypoint.errors import EverypointError
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.rules import Output
from everypoint.pipeline.stages.frames import PIXELS_VERSION
from everypoint.pipeline.stages.framework.declaration import Role, Step
from everypoint.pipeline.stages.framework.keys import weight_file, weights_of
from everypoint.pipeline.stages.framework.video import source_files

EARLIER = "earlier-"  # begins the name under which the store keeps a result without a key
RELEASE = b"everypoint 0.7."  # in the first line of a job's log
FRAMES_VERSION, FORMER_PIXELS_VERSION = 3, 1  # of that release
PIECES, PIECE_BYTES = 64, 1 << 16  # it hashed only so much of a larger file
DIGEST = re.compile(r"\b[0-9a-f]{16}\b")
TRAINING = ("flow", "features", "depth", "long_tracks", "matches", "sparse", "semantic", "windows")
WITHOUT_WEIGHTS = '"semantic": "not searched"'  # in the description of tracks

Record = dict[str, Any]


class Migration:
    """The records of one folder of results."""

    def __init__(self, plan: Plan) -> None:
        self._plan, self._results = plan, Path(plan.results)
        self._origins = functools.cache(self._read_origins)
        self._record = functools.cache(self._read_record)
        self._lacked_weights = functools.cache(self._read_lacked_weights)

    def knows(self, output: Output) -> bool:
        """Whether that release has worked on a result's video."""
        return bool(self._origins(output.folder.video))

    def name_of(self, output: Output) -> str:
        """The name under which the store keeps the recorded files of a folder; empty without a record."""
        return self._stored_name(self._relative(output.paths[0])) if self.knows(output) else ""

    def source_of(self, output: Output) -> Path | None:
        """The folder with the recorded files of a result: its own, that of another name, or one in the store."""
        step, video = output.step, output.folder.video
        if not self.knows(output) or step.stage.role is Role.PRESENTATION:
            return None
        own, last = self._relative(output.paths[0]), os.path.basename(output.paths[0])
        others = [f"{video}/{name}" for name in self._origins(video) if name.startswith(f"{step.stage.name}/")]
        for name in dict.fromkeys([own, *(name for name in others if output.is_stored and name.endswith(f"/{last}"))]):
            if not self._matches(step, name, is_strict=step.stage.role is not Role.EXPENSIVE):
                continue
            path = self._results / name
            folder = path.parent if step.stage.outputs else path
            if path.exists() and not (folder / os.path.basename(output.key_file)).exists():
                return folder
            if (entry := self._plan.store.entry(step.stage.name, self._stored_name(name))).joinpath(KEY_FILE).exists():
                return entry
        return None

    def _matches(self, step: Step, name: str, *, is_strict: bool) -> bool:
        """Whether a file was made as a step would make it. Unless ``is_strict``, its cheap inputs may be older."""
        if not (record := self._record(name)):
            return False
        values = list(map(_value_of, record["params"]))
        numbers = [value for value in values if isinstance(value, int)]  # the stage's version, and its seed if any
        return (
            _has_version(step, numbers, is_strict=is_strict)
            and ("seed" not in step.stage.options or sorted(numbers) == sorted([step.seed, step.version()]))
            and self._has_options(step, name, [value for value in values if isinstance(value, dict)])
            and self._has_files(step, record)
            and self._has_inputs(step, name, record, is_strict=is_strict)
        )

    def _has_options(self, step: Step, name: str, recorded: list[dict[str, Any]]) -> bool:
        key = self._plan.keys.of(step)
        chosen = {word for path in key.parts.get("options", ()) for word in path.split(".")}
        wanted = [value for value in step.options().values() if isinstance(value, dict)]
        if step.jobs() and step.stage.whole in ("long_tracks", "optimize"):
            if not (then := self._training_options(step, name, recorded[0])):
                return False
            now = {section: value for section, value in step.job.of.depends().items() if section in then}
            recorded, wanted = [then], [now]
        if "weights" in key.parts and "missing weights" not in key.parts and self._lacked_weights(step.video.name):
            return False
        return self._has_plugins(step, recorded) and all(
            any(_agree(then, now, chosen) for then in recorded) for now in map(atomic.plain, wanted)
        )

    def _training_options(self, step: Step, name: str, recorded: dict[str, Any]) -> dict[str, Any] | None:
        """The recorded options of long tracks or a model, in the form of a preset; None if they cannot be the same."""
        preset, (video, _, folder, *_) = step.job.of, name.split("/")
        now = preset.depends()
        if step.stage.name == "long_tracks":  # only the name of their folder covers the features
            features = preset.features and _folder_name(preset.features.kind, preset.features.depends())
            if folder != _folder_name(folder.rpartition("-")[0], features, recorded):
                return None
            own = {"long_tracks": recorded["long_tracks"] | {"losses": now["long_tracks"]["losses"]}}
            sources = {"sparse": now["sparse"] | recorded["sparse"]}
            is_complete = {*preset.track_sources, *now.keys() & {"semantic"}} <= {*recorded["sparse"], *recorded}
            return recorded | own | sources if is_complete else None
        if "inputs" in recorded:  # temporal windows, whose inputs only the record of their tracks describes
            tracks = self._record(f"{video}/tracks/{folder}/tracks.npz")
            if not tracks or tracks["endtime"] < self._since(f"{video}/optimize/{folder}/model.pt"):
                return None
            whole = next(value for value in map(_value_of, tracks["params"]) if isinstance(value, dict))
            return recorded["model"] | {section: whole[section] for section in TRAINING if section in whole}
        losses = {"long_tracks": now["long_tracks"] | recorded["long_tracks"]} if preset.long_tracks else {}
        return recorded | losses if ("long_tracks" in recorded) == bool(preset.long_tracks) else None

    def _has_plugins(self, step: Step, recorded: list[dict[str, Any]]) -> bool:
        """Whether the plug-ins have the recorded code. A record omits the code that its folder has seen first."""
        known = recall(self._results / "plugins.json", dict[str, str]) or {}
        last = (recall(self._results / "run-options.json", dict[str, Any]) or {}).get("plugin_code", {})
        if step.stage.per == "key":  # whose record names no version
            known |= {plugin: version for plugin, version in last.items() if version}
        for options in recorded:
            known |= options.get("plugin_code", {})
        now = {
            name: digest() for name, digest in plugins_in(*(of for job in step.jobs() for of in job.methods)).items()
        }
        return all(known.get(name, "").partition("+")[0] == code.partition("+")[0] for name, code in now.items())

    def _has_files(self, step: Step, record: Record) -> bool:
        """Whether the digests in a record are those of the user's files, and no unhashed part of them is newer."""
        entry, is_decoding = step.entry, step.stage.role is Role.DECODING
        files = [] if is_decoding else step.files()
        wanted = {content_by(files, _sampled), step.excerpt()}
        if is_decoding or step.stage.name == "queries":
            wanted.add(step.video.source_content() if entry.is_part else sampled_content(source_files(entry)))
        unhashed = [path for path in files if path.is_file() and path.stat().st_size > PIECES * PIECE_BYTES]
        unhashed += filter(None, (weight_file(name) for name, _ in weights_of(step)))
        found, none = set(DIGEST.findall(" ".join(record["params"]))), {"", content_by([], _sampled)}
        is_older = all(path.stat().st_mtime <= record["endtime"] for path in unhashed)
        return found - none == wanted - none and is_older

    def _has_inputs(self, step: Step, name: str, record: Record, *, is_strict: bool) -> bool:
        """Whether a file was made from the results that a step reads now, as they are recorded."""
        wanted = [one.step for of in step.inputs().values() for one in (of if isinstance(of, list) else [of])]
        wanted += [step.other("frames")] * any("/frames/" in path for path in record["input"])
        own_parts = ("networks", "features") if step.stage.name == "features" else ("networks",)
        recorded = [path for path in record["input"] if path.split("/")[1] not in own_parts]
        return {path.split("/")[1] for path in recorded} == {of.stage.name for of in wanted} and all(
            any(
                self._since(path) <= self._since(name) and self._matches(other, path, is_strict=is_strict)
                for path in recorded
                if path.split("/")[1] == other.stage.name
            )
            for other in wanted
        )

    def _since(self, name: str) -> float:
        """The time from which a file has had its content."""
        video, _, inside = name.partition("/")
        return float(self._origins(video).get(inside, {}).get("since") or self._record(name).get("endtime", "inf"))

    def _relative(self, path: str) -> str:
        return path.removeprefix(f"{self._plan.results}/")

    def _stored_name(self, name: str) -> str:
        return EARLIER + fingerprint_of(record)[:20] if (record := self._record(name)) else ""

    def _read_origins(self, video: str) -> dict[str, Any]:
        folder = self._results / video
        if not os.path.isdir(folder / "records") or not any(RELEASE in log for log in _heads(folder / "logs")):
            return {}
        return recall(folder / "records" / "origins.json", dict[str, Any]) or {}

    def _read_record(self, name: str) -> Record:
        """The record of a file; empty if it has none, or another file may have taken its place."""
        video, _, inside = name.partition("/")
        encoded = base64.urlsafe_b64encode(hashlib.sha256(name.encode()).hexdigest()[:18].encode()).decode()
        records, origin = self._results / video / "records", self._origins(video).get(inside)
        record = recall(records / "made" / encoded, Record) or {}
        beside = recall((self._results / name).with_name("origin.json"), dict[str, Any]) or {}
        is_other = origin and (
            origin["origin"] in ("", "unknown") or beside.get(os.path.basename(name), origin) != origin
        )
        is_complete = all(record.get(field) is not None for field in ("params", "input", "endtime"))
        return record if is_complete and not is_other and not (records / "unfinished" / encoded).exists() else {}

    def _read_lacked_weights(self, video: str) -> bool:
        for path in (self._results / video).glob("tracks/*/tracks.npz"):
            with contextlib.suppress(EverypointError):
                if not path.with_name(KEY_FILE).exists() and WITHOUT_WEIGHTS in str(atomic.load_npz(path, ["meta"])):
                    return True
        return False


def _agree(then: Any, now: Any, chosen: set[str]) -> bool:
    """Whether recorded options are the present ones, but for deleted ones and new ones that nobody has ``chosen``."""
    if not (isinstance(then, Mapping) and isinstance(now, Mapping)):
        return bool(then == now)
    is_same = all(_agree(then[name], now[name], chosen) for name in then.keys() & now.keys())
    return (
        is_same
        and chosen.isdisjoint(now.keys() - then.keys())
        and added_options(Options).isdisjoint(then.keys() - now.keys())
    )


def _folder_name(name: str, *values: Any) -> str:
    return f"{name}-{fingerprint_of(list(values))[:6]}"


def _has_version(step: Step, numbers: list[int], *, is_strict: bool) -> bool:
    """Whether the numbers of a record have a version that will do.

    An expensive result need not be repeated for a newer version of a cheap input, unless the frames' pixels differ.
    """
    if is_strict or step.stage.role is Role.EXPENSIVE:
        return step.version() in numbers
    if step.stage.role is not Role.DECODING:
        return True
    is_decoded_as_then = PIXELS_VERSION == FORMER_PIXELS_VERSION and not step.stage.corrections(step)
    return is_decoded_as_then and max(numbers) >= FRAMES_VERSION


def _value_of(parameter: str) -> Any:
    with contextlib.suppress(ValueError, SyntaxError):
        return ast.literal_eval(re.sub(r"(?<=: )inf\b", "1e999", parameter))
    return parameter


def _heads(logs: Path) -> Iterator[bytes]:
    for path in logs.glob("*.log"):
        with contextlib.suppress(OSError), open(path, "rb") as log:
            yield log.readline(1000)


def sampled_content(paths: list[Path]) -> str:
    """The digest that earlier releases gave to these files."""
    return content_by(paths, _sampled)


def _sampled(path: Path) -> str:
    digest = hashlib.sha256()
    with contextlib.suppress(OSError), open(path, "rb") as file:
        size = os.fstat(file.fileno()).st_size
        spread = [(size - PIECE_BYTES) * piece // (PIECES - 1) for piece in range(PIECES)]
        for start in spread if size > PIECES * PIECE_BYTES else range(0, size, PIECE_BYTES):
            file.seek(start)
            digest.update(file.read(PIECE_BYTES))
    return digest.hexdigest()
