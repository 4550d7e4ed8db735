"""A job is its printed command: a shell gets the same files from it, and it opens no file that its key omits."""

import contextlib
import ctypes
import os
import pickle
import re
import shlex
import shutil
import struct
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from everypoint.base.artifacts.runs.key import KEY_FILE, load_key
from everypoint.config.load import parse_config
from everypoint.config.variants import runs_of
from everypoint.interfaces.commands import stage
from everypoint.pipeline.plan.make import CACHE, make_plan
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.keys import weight_file, weights_of
from everypoint.pipeline.stages.framework.video import Video
from tests.fakes import dataset_folders as folders
from tests.fakes.weight_files import write_double
from tests.unit.applications.segmentation.made import tiny_weights
from tests.unit.data.video import containers
from tests.unit.data.video.clips import encode
from tests.unit.evaluate.test_joints import write_badja
from tests.unit.pipeline.shards.in_process import Worker
from tests.workflow.conftest import Workflow, add_gif, add_mp4, add_scene, frames_of, truth_of

pytestmark = pytest.mark.slow
FRAMES = 4
IN_OPEN, IS_FOLDER = 0x20, 0x40000000


def paste(output, folder, video=None):
    """Run the commands that Snakemake has printed in a shell, in their order; with a ``video``, only its own."""
    for command in re.findall(r"^Shell command: (.* -m everypoint .*)", output, re.M):
        if video is None or f"--video={video}" in shlex.split(command):
            done = subprocess.run(["sh", "-c", command], cwd=folder, capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"{command}\n{done.stderr}"


def contents(folder):
    """The results below a folder, with the hashes of arrays and tables. Other files record how long they took."""
    files = {path.parent / name: of for path in folder.rglob(KEY_FILE) for name, of in load_key(path).files.items()}
    return {path.relative_to(folder): path.suffix in (".npz", ".npy", ".csv") and of for path, of in files.items()}


def test_the_printed_commands_write_the_same_files_and_a_name_stays_text(tmp_path):
    work = Workflow(tmp_path / "run", exports=["nuke"])
    add_scene(work.videos, "a $(touch ran) 'b' {c}", frames=FRAMES)
    copy = shutil.copytree(work.folder, tmp_path / "another's copy")
    paste(work.finished().output, copy)
    (video,) = (path.parent.name for path in work.results.glob("[!.]*/tracks"))
    assert Path("tracks/chain/tracks.npz") in contents(work.results / video)
    assert contents(copy / "results" / video) == contents(work.results / video)
    assert (copy / "results/report.html").is_file()
    assert not list(tmp_path.rglob("ran"))


def test_a_lone_video_gets_all_cores_and_many_share_them(tmp_path):
    work = Workflow(tmp_path, methods=["motion-model"], overrides={"all": {"features": None}})
    work.arguments = lambda *extra: ["-s", str(work.snakefile), "--configfile", "my.yaml", "-c", "16", "-p", *extra]
    keys = set()
    for name, threads in (("a", 16), ("b", 8)):
        add_scene(work.videos, name, frames=FRAMES, truth=False)
        commands = {words[5]: words for words in work.finished("-n").commands if "--video=a" in words}
        assert all(f"--threads={threads}" in commands[rule] for rule in ("long_tracks", "optimize", "tracks"))
        keys |= {word for word in commands["tracks"] if word.startswith("--key=")}
    assert len(keys) == 1


@contextlib.contextmanager
def opened_below(folder):
    """The files below a folder that anything opens during the block, also a compiled library or another process."""
    libc, found = ctypes.CDLL(None), set()
    with os.fdopen(libc.inotify_init1(os.O_NONBLOCK), "rb") as events:
        places = {libc.inotify_add_watch(events.fileno(), bytes(path), IN_OPEN): path for path in folder.glob("**/")}
        yield found
        data = events.read() or b""
    while data:
        place, mask, _, length = struct.unpack_from("iIII", data)
        name, data = data[16 : 16 + length].rstrip(b"\0"), data[16 + length :]
        found |= set() if mask & IS_FOLDER else {places[place] / os.fsdecode(name)}


def with_files_beside(root):
    frames = frames_of("two_planes", FRAMES)
    for name in ("masked", "marked"):
        add_mp4(root, name, frames)
    add_gif(root, "moving", frames)
    add_scene(root, "scored", frames=FRAMES)
    first, *others = map(Image.fromarray, frames)
    first.save(root / "stack.tif", save_all=True, append_images=others)
    for name in ("masked.mask.png", "masked.propagate.png"):
        Image.fromarray(np.uint8(255 * (np.indices(frames.shape[1:3])[1] < 40))).save(root / name)
    (root / "marked.queries.csv").write_text("t,x,y,id\n0,20,20,a\n0,40,30,b\n")
    (root / "marked.measure.yaml").write_text("capture_fps: 5")
    return {"videos": "user", "overlay": {"enabled": True, "max_side": 128}}


def decoded_on_demand(root):
    return with_files_beside(root) | {"jobs": {"frames_mb": 0.01}}


def write_depth(folder):
    folder.mkdir(parents=True)
    for t in range(FRAMES):
        np.save(folder / f"{t:05d}.npy", np.random.default_rng(t).uniform(1, 2, (64, 96)).astype("f4"))


def with_a_model_and_depth(root):
    add_mp4(root, "clip", frames_of("two_planes", FRAMES))
    write_depth(root / "depth/clip")
    own = Workflow.defaults["overrides"]
    model = own["motion-model"] | {"depth": {"kind": "file", "folder": "user/depth/{video}"}}
    return {"videos": ["user/clip.mp4"], "methods": ["motion-model"], "overrides": own | {"motion-model": model}}


def in_several_files(root):
    for number, part in enumerate(np.split(frames_of("two_planes", FRAMES), 2), 1):
        encode(root / f"GX0{number}0042.mkv", part)
    return {"videos": [{"path": "user/GX*0042.mkv", "join": "ride"}]}


def in_containers(root):
    for write in (containers.libero, containers.webdataset, containers.lerobot_v3, containers.lerobot_images):
        write(root / write.__name__, [{"top": frames_of("two_planes", FRAMES)}])
    return {"videos": "user"}


def in_a_pickle(root):
    points, occluded = truth_of("two_planes", FRAMES)
    clip = {"video": frames_of("two_planes", FRAMES), "points": points, "occluded": occluded}
    (root / "tiny.pkl").write_bytes(pickle.dumps({"dog": clip}))
    return {"videos": None, "dataset": "user/tiny.pkl"}


def badja(root):
    write_badja(root / "BADJA")
    return {"videos": None, "dataset": "user/BADJA"}


def with_objects_and_geometry(root):
    for name in ("clicked", "drawn"):
        add_mp4(root, name, frames_of("two_planes", FRAMES))
    (root / "clicked.objects.csv").write_text("object,t,x,y\nthing,0,30,20\n")
    (root / "clicked.measure.yaml").write_text("lens: {focal: [80, 80], centre: [48, 32], distortion: [0, 0, 0, 0]}")
    Image.fromarray(np.uint8(np.indices((64, 96))[1] < 40)).save(root / "drawn.objects.png")
    for name in ("clicked", "drawn"):
        write_depth(root / "depth" / name)
    geometry = {"enabled": True, "depth": {"kind": "file", "folder": "user/depth/{video}"}}
    return {
        "videos": ["user/clicked.mp4", "user/drawn.mp4"],
        "objects": tiny_weights(root / "sam2"),
        "geometry": geometry,
    }


def with_files_of_weights(root):
    add_mp4(root, "clip", frames_of("two_planes", FRAMES))
    flow = {
        "kind": "raft",
        "weights": str(write_double("torchvision-raft-large-things-v1", root / "raft.pth")),
        "gaps": [1],
        "iterations": 1,
    }
    return {"videos": ["user/clip.mp4"], "overrides": {"all": {"flow": flow, "features": None}}}


def in_deeplabcut(root):
    """Cropped labels, which lists name as a table, as its HDF5 twin, as a project and as its configuration."""
    frames, rows = frames_of("two_planes", FRAMES), "video,queries\n"
    table = "labeled-data/{0}/CollectedData_ann"
    for name, labels in {"a": f"{table}.csv", "b": f"{table}.h5", "c": "", "d": "config.yaml"}.items():
        (folder := root / name / "labeled-data" / name).mkdir(parents=True)
        (videos := root / name / "videos").mkdir()
        encode(videos / f"{name}.mkv", frames)
        Image.fromarray(frames[1, 8:56, 16:80]).save(folder / "img001.png")
        header = "scorer,ann,ann\nbodyparts,nose,nose\ncoords,x,y\n"
        (folder / "CollectedData_ann.csv").write_text(f"{header}labeled-data/{name}/img001.png,20,20\n")
        (folder / "CollectedData_ann.h5").write_bytes(b"\x89HDF")
        (root / name / "config.yaml").write_text(f"video_sets:\n  {name}.mkv: {{crop: '16, 80, 8, 56'}}\n")
        rows += f"{name}/videos/{name}.mkv,{name}/{labels.format(name)}\n"
    (root / "clips.csv").write_text(rows)
    return {"videos": "user/clips.csv"}


OWN = (
    *(with_files_beside, decoded_on_demand, with_a_model_and_depth, with_objects_and_geometry, with_files_of_weights),
    *(in_several_files, in_containers, in_a_pickle, in_deeplabcut, badja),
)
DATA_SETS = folders.point_odyssey, folders.crohd, folders.kubric, folders.dynamic_replica, folders.ego_points
needs_inotify = pytest.mark.skipif(sys.platform != "linux", reason="it needs inotify")


def set_up(write, folder, monkeypatch):
    """A workflow in the working directory, whose user has all files in its folder ``user``."""
    (root := folder / "user").mkdir()
    monkeypatch.chdir(folder)
    keys = write(root) if write in OWN else {"videos": None, "dataset": str(write(root, folders.panning()))}
    return Workflow(folder, **keys), root


def keyed_files(step, root):
    """The files that count for a step: whole ones, with those directly in a folder, and those of its excerpts."""
    steps = list(step.with_inputs())
    weights = filter(None, (weight_file(name) for one in steps for name, _ in weights_of(one)))
    with opened_below(root) as excerpted:
        for one in steps:
            one.excerpt()
    return with_contents([*weights, *(path for one in steps for path in one.files())]) | excerpted


def with_contents(paths):
    return {file.absolute() for path in paths for file in (path.iterdir() if path.is_dir() else [path])}


@needs_inotify
@pytest.mark.parametrize("write", [*OWN, *DATA_SETS])
def test_a_stage_opens_only_the_files_of_its_key(tmp_path, monkeypatch, write):
    work, root = set_up(write, tmp_path, monkeypatch)
    commands, plan, seen = work.finished("-n").commands, make_plan(work.config, "my.yaml", CACHE), set()
    steps = {
        (name, plan.places.key(of).digest): of for name in plan.videos.entries for of in plan.video(name).steps.values()
    }
    for words in (words[5:] for words in commands if words[5] not in ("publish", "report")):
        flags = dict(word.split("=", 1) for word in words if "=" in word)
        del words[words.index("--log") : words.index("--log") + 2]
        with opened_below(root) as opened:
            stage.main(words)
        assert not opened - keyed_files(steps[flags["--video"], flags["--key"]], root), words[0]
        seen |= opened
    assert seen


@needs_inotify
@pytest.mark.parametrize("write", [of for of in (*OWN, *DATA_SETS) if of is not decoded_on_demand])
def test_a_clip_of_a_shard_opens_only_the_files_of_its_row(tmp_path, monkeypatch, write):
    work, root = set_up(write, tmp_path, monkeypatch)
    keys, seen = work.config | {"shards": {"size": 8}}, set()
    config = parse_config(keys)
    for (preset, _), pending in plan_shards(config, "my.yaml").pending.items():
        worker = Worker(keys, preset, tmp_path / "scratch", [])
        for task in pending.tasks:
            with opened_below(root) as opened:
                row, _ = worker.track(task)
            assert row["status"] == "done", row
            chain = Chain(Video(task.options.applied(config), task.name, task.entry), runs_of(config))
            steps = [step for last in chain.of_shard(preset) for step in last.with_inputs()]
            of_options = [file for step in steps for name, _ in weights_of(step) if (file := weight_file(name))]
            with opened_below(root) as excerpted:
                assert all(step.excerpt() in task.excerpts for step in steps)
            assert not opened - with_contents([*task.inputs, *of_options]) - excerpted, task.name
            seen |= opened
    assert seen


def test_the_crop_of_a_project_counts_however_its_labels_are_named(tmp_path, monkeypatch):
    work, root = set_up(in_deeplabcut, tmp_path, monkeypatch)

    def keys():
        plan = make_plan(work.config, "my.yaml")
        return {plan.places.key(plan.step(name, "queries")).digest for name in plan.videos.entries}

    before = keys()
    for file in root.glob("*/config.yaml"):
        file.write_text(file.read_text().replace("16, 80", "18, 82"))
    assert len(before) == 4
    assert before.isdisjoint(keys())
