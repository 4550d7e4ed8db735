"""Tells whether a tracker's tracks have changed, by tracking the few short clips under ``probes`` in suites.yaml.

A tracker has a *version*, which stays the same as long as its tracks of these clips are equal bit for bit. Its file in
``benchmarks/results/probes/`` records that version, with the package and the processor that gave it.
"""

import hashlib
import json
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path

import llvmlite.binding
import numpy as np

from benchmarks.accuracy.clips import members, write_clips
from benchmarks.common.runs import ROOT
from benchmarks.workflow import digests, tracking
from benchmarks.workflow.records import git, write_if_changed
from benchmarks.workflow.suites import Catalogue
from everypoint.config.load import deep_merge
from everypoint.pipeline.clip.opening import preset_in_force

FIT_STEPS = 10  # of a model on a probe clip


@dataclass(frozen=True)
class Record:
    """What is known of a tracker. All fields are digests."""

    version: str
    setup: str  # the package, the tracker's entry in the list, and the probe clips
    processor: str
    tracks: str  # of the probe clips on that processor


@dataclass(frozen=True)
class Probes:
    """Finds the versions of a checkout's trackers. Their ``records`` are committed, and ``store`` caches tracks."""

    catalogue: Catalogue
    records: Path
    store: Path
    checkout: Path = ROOT

    def current(self, name: str) -> Record:
        """The record of a tracker as it is now. Nothing is tracked if the package is the recorded one."""
        known, setup = self._recorded(name), self._setup(name, self.checkout)
        if known and known.setup == setup:
            return known
        tracks = self._tracks(name, self.checkout)
        version = known.version if known and tracks == self._recorded_tracks(name, known) else tracks
        return Record(version, setup, _processor(), tracks)

    def save(self, name: str) -> None:
        """Write the current record of a tracker."""
        write_if_changed(self._file(name), json.dumps(asdict(self.current(name)), indent=1) + "\n")

    def _file(self, name: str) -> Path:
        return self.records / f"{name}.json"

    def _recorded(self, name: str) -> Record | None:
        return Record(**json.loads(self._file(name).read_bytes())) if self._file(name).exists() else None

    def _recorded_tracks(self, name: str, known: Record) -> str | None:
        """The tracks that the recorded package gives on this processor; None if git does not have that package.

        Processors differ in their last bits, so on another one, the commit that wrote the record tracks again.
        """
        if known.processor == _processor():
            return known.tracks
        commit = git("log", "-1", "--format=%H", "--", str(self._file(name))).decode().strip()
        earlier = self.store / "packages" / commit
        if commit and not earlier.exists():
            earlier.parent.mkdir(parents=True, exist_ok=True)
            unfinished = Path(tempfile.mkdtemp(dir=earlier.parent))
            tracking.unpack_package(commit, unfinished)
            unfinished.rename(earlier)
        return self._tracks(name, earlier) if commit and self._setup(name, earlier) == known.setup else None

    def _setup(self, name: str, checkout: Path) -> str:
        clips = [digests.clips_digest(suite) for suite in self.catalogue.probes_of(name)]
        return digests.digest([digests.package_digest(checkout), self.catalogue.trackers[name].model_dump(), clips])

    def _tracks(self, name: str, checkout: Path) -> str:
        """The digest of a tracker's tracks of the probe clips, with the package of a checkout."""
        tracker, found = self.catalogue.trackers[name], hashlib.sha256()
        if tracking.fits_model(tracker):  # the fit is cut short, so its real length counts separately
            preset = preset_in_force(None, tracker.preset, tracker.options, "suites.yaml")
            found.update(str(preset.optimize.steps).encode())
            options = deep_merge(tracker.options, {"optimize": {"steps": FIT_STEPS}})
            tracker = tracker.model_copy(update={"options": options})
        tracks = self.store / "probes" / name / digests.digest([self._setup(name, checkout), _processor()])
        for suite in self.catalogue.probes_of(name):
            clips = self.store / "clips" / digests.clips_digest(suite)
            files = [tracks / f"{clip}.npz" for clip, *_ in members(suite.clips)]
            if not all(file.exists() for file in files):
                write_clips(suite.clips, clips)
                tracking.track(clips, tracks, tracker, checkout)
            for file in files:
                with np.load(file) as arrays:
                    found.update(b"".join(arrays[key].tobytes() for key in ("xy", "visible", "confidence")))
        return found.hexdigest()[:8]


def _processor() -> str:
    """The digest of this processor's kind and instructions, which decide the last bits of its results."""
    return digests.digest([llvmlite.binding.get_host_cpu_name(), llvmlite.binding.get_host_cpu_features().flatten()])
