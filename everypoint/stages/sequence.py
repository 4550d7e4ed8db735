"""Runs the stages of a motion model one after another in this process, for ``fit`` and for temporal windows."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.artifacts.folder import fingerprint_of
from everypoint.artifacts.long_tracks import Labels, labels_key
from everypoint.artifacts.video import VideoMeta, write_video
from everypoint.jobs.job import arguments_from
from everypoint.stages.video_folder import video_folder
from everypoint.video.content import content_of
from everypoint.video.discover import Entry

Job = Any  # of everypoint.plan.preset_jobs


class Stages:
    """Runs jobs on frames uint8 [T, H, W, 3], with their results in a folder. Those that are there already are kept.

    Other videos and presets may share the folder. ``entry`` is the source, beside which the user's files lie.
    ``annotated`` is the source whose annotations score a fit; a temporal window has this one, but no ``entry``.
    """

    def __init__(
        self,
        frames: np.ndarray,
        meta: VideoMeta,
        entry: Entry | None,
        folder: Path,
        device: str,
        threads: int,
        seed: int,
        labels: Labels | None = None,
        annotated: Entry | None = None,
    ) -> None:
        def write(keep: Callable[[np.ndarray], None]) -> VideoMeta:
            for frame in frames:
                keep(frame)
            return meta

        self._meta, self._entry = meta, entry
        self._folder = video_folder(folder, frames, meta, seed)
        stored = self._folder / "frames" / "frames.npy"
        self._common: dict[str, Any] = {"frames": str(stored), "meta": str(stored), "shard": "1of1"}
        self._common |= {"device": device, "threads": threads, "seed": seed, "labels": labels}
        self._common["annotated"] = annotated or entry
        if not stored.with_name("video.json").exists():
            write_video(stored.parent, write)

    def _key(self, job: Any) -> str:
        """The name of a job's folder. No records tell what is outdated here, so it covers the user's files too."""
        if job.stage == "optimize":
            data, prior = job.training_data, job.inputs.get("depth")
            objects = labels_key(self._common["labels"], self._meta)
            return fingerprint_of([self._key(data), prior and self._key(prior), job.options, job.key, *objects])[:12]
        paths = [path for one in job.with_inputs() for path in one.user_paths(self._meta.name, self._entry)]
        return f"{job.key}-{content_of(paths)}" if paths else job.key

    def made(self, job: Job | list[Job], start: str | None = None) -> Any:
        """The path of a job's result, which is made unless it is there; a list for flows and for several jobs.

        ``start`` is a model that the job trains further. Each one needs a folder of its own.
        """
        if isinstance(job, list):
            return list(map(self.made, job))
        place = self._folder / job.stage / self._key(job)
        output = place / ("1of1" if job.stage == "flow" else job.result)
        described = place / ("filter.json" if job.stage == "matches" else f"{job.stage}.json")
        if job.stage in ("features", "depth") and not described.exists():  # it is written last
            output.unlink(missing_ok=True)
        if not output.exists():
            file, run = (
                job.user_file(self._meta.name, self._entry),
                importlib.import_module(f"everypoint.stages.{job.stage}").run,
            )
            values = self._common | {name: self.made(given) for name, given in job.inputs.items()}
            values |= {"output": str(output), "statistics": str(described), "options": job.options, "start": start}
            values |= {"job": job, "file": file, "folder": file, "preset": job.key}
            values |= {"entry": self._entry} if job.stage == "depth" else {}  # other stages would read frames from it
            place.mkdir(parents=True, exist_ok=True)
            run(**arguments_from(values, run, job.runtime))
        return [str(output)] if job.stage == "flow" else str(output)
