"""What decides whether stored results are valid. If a value changes, users' finished work is computed again.

``pinned_records.json`` has the values of release 7dd0fc7. Versions of stages are left out, because a raised version
keeps expensive results. So are the options of trackers, which may change with a release.
"""

import json
from pathlib import Path

import numpy as np
import pytest

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.load import parse_config
from everypoint.config.presets import load_preset
from everypoint.data.video.sources.discover import only_entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.plan.preset_jobs import jobs_of
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.stages.framework.declaration import Step, stage_named
from everypoint.pipeline.stages.framework.job import Recipe
from everypoint.pipeline.stages.framework.runner import Runner
from everypoint.pipeline.stages.framework.video import Video
from everypoint.pipeline.stages.framework.video_folder import video_folder
from tests.workflow.conftest import ROOT

PINNED = Path(__file__).with_name("pinned_records.json")
OWN_FILES = {"depth": {"kind": "file", "folder": "depth/{video}"}, "sparse": {"tracks": {}}}
KEYS = {
    "methods": ["draft", "motion-model", "cadex", "own", "further", "windows"],
    "variants": {
        "own": {"preset": "cadex-fast", **OWN_FILES},
        "further": {"start_from": "motion-model", "optimize": {"steps": 7}},
        "windows": {"preset": "motion-model", "windows": {"frames": 60}},
    },
    "overrides": {},
    "seed": 3,
    "device": "cpu",
    "overlay": {"enabled": True},
    "exports": ["nuke"],
    "per_video": {
        "plain": {"frames": {"resize": [64, 64], "on_cut": "ignore"}, "seed": 5, "methods": ["draft", "motion-model"]},
        "marked": {"methods": ["draft", "motion-model"]},
    },
}
FILES = (
    *("videos/plain.mp4", "videos/marked.mp4", "videos/marked.objects.csv", "videos/marked.propagate.png"),
    *("videos/full.mp4", "videos/full.queries.csv", "videos/full.annotations.npz", "videos/full.mask.png"),
    *("videos/full.objects.csv", "videos/full.tracks.npz", "depth/full/0.npy"),
)
DUMP = """
import atexit, json
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.pipeline.plan.patches.origins import has_origin, without_version

def dump():
    records, found = workflow.persistence, {}
    for job in (job for job in workflow.dag.jobs if job.wildcards.get("video")):
        parameters = list(records.parameters(job))
        if job.rule.name in ("tracks", "propagate"):
            parameters.remove(repr(plan.presets[job.wildcards.preset].depends()))
        record = fingerprint_of([without_version(parameters, job.params.version), records._input(job)])[:12]
        origin = records.keeper._origins.origin(job)[:12] if has_origin(job) else ""
        found[str(job.output[0])] = f"{record} {origin}".strip()
    with open("records.json", "w") as file:
        json.dump(found, file)

atexit.register(dump)
workflow.default_target = "all"
"""


@pytest.fixture
def work(workspace, monkeypatch):
    """Planning only hashes the files, so each contains its name."""
    work = workspace(**KEYS)
    monkeypatch.chdir(work.folder)
    for path in map(Path, FILES):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(path.name)
    return work


def check(part, found):
    assert found == json.loads(PINNED.read_text())[part]


@pytest.mark.parametrize(
    ("part", "keys"),
    [
        ("stored frames", {"geometry": {"enabled": True}, "measure": {"window": 5}}),
        pytest.param("long videos", {"jobs": {"frames_mb": 1}, "device": "cuda"}, marks=pytest.mark.slow),
    ],
)
def test_records_and_origins_of_all_jobs(work, part, keys):
    work.configure(**KEYS | keys)
    for video in ("plain", "marked", "full"):  # a dry run does not hash a video without results
        (work.results / video).mkdir(parents=True)
    work.snakefile = work.folder / "dump.smk"
    work.snakefile.write_text(f"include: {str(ROOT / 'Snakefile')!r}\n{DUMP}")
    work.finished("-n")
    check(part, json.loads(Path("records.json").read_text()))


def test_digests_of_shards(work):
    rows = ["videos", {"path": "videos/plain.mp4", "name": "range", "start": 2, "end": 9}]
    own = {"range": {"frames": {"resize": [64, 64], "on_cut": "ignore"}, "seed": 5}}
    keys = KEYS | {"videos": rows, "methods": ["draft", "own"], "per_video": own, "shards": {"size": 9}}
    pending = plan_shards(parse_config(keys), "x").pending
    found = {f"options of {task.entry.name}": task.options.digest for task in pending["draft", 0].tasks}
    for task in pending["own", 0].tasks:  # a range now has a digest of its own packets, and still accepts its file's
        found[f"content of {task.entry.name}"] = list(task.contents())[task.entry.is_part]
    check("shards", found)


def test_folders_of_fit(work):
    frames, meta = np.zeros((2, 8, 8, 3), np.uint8), VideoMeta("full", "", "", 25.0, 2, 8, 8, 8, 8)
    footage = Footage(frames, meta, only_entry(Path("videos/full.mp4")))
    runner = Runner(footage, video_folder(Path("fit"), frames, meta, 3), 1, objects=None)
    presets = {name: load_preset(name, {"cadex-fast": OWN_FILES}) for name in ("motion-model", "cadex", "cadex-fast")}
    fits = [Step(stage_named("optimize"), Video.of(footage), Recipe(jobs_of(*preset))) for preset in presets.items()]
    steps = [step for fit in fits for step in fit.with_inputs() if step.stage.name != "objects"]
    check("fit", sorted({runner.place(step).as_posix() for step in steps}))
