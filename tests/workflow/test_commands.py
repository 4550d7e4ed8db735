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
from everypoint.interfaces.commands import stage
from everypoint.pipeline.plan.make import CACHE, make_plan
from tests.fakes import dataset_folders as folders
from tests.unit.data.video import containers
from tests.unit.data.video.clips import encode
from tests.unit.evaluate.test_joints import write_badja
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


def with_a_model_and_depth(root):
    add_mp4(root, "clip", frames_of("two_planes", FRAMES))
    (root / "depth/clip").mkdir(parents=True)
    for t in range(FRAMES):
        np.save(root / f"depth/clip/{t:05d}.npy", np.random.default_rng(t).uniform(1, 2, (64, 96)).astype("f4"))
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


OWN = with_files_beside, decoded_on_demand, with_a_model_and_depth, in_several_files, in_containers, in_a_pickle, badja
DATA_SETS = folders.point_odyssey, folders.crohd, folders.kubric, folders.dynamic_replica, folders.ego_points


@pytest.mark.skipif(sys.platform != "linux", reason="it needs inotify")
@pytest.mark.parametrize("write", [*OWN, *DATA_SETS])
def test_a_stage_opens_only_the_files_of_its_key(tmp_path, monkeypatch, write):
    (root := tmp_path / "user").mkdir()
    keys = write(root) if write in OWN else {"videos": None, "dataset": str(write(root, folders.panning()))}
    work = Workflow(tmp_path, **keys)
    monkeypatch.chdir(tmp_path)
    commands, plan, seen = work.finished("-n").commands, make_plan(work.config, "my.yaml", CACHE), set()
    steps = {
        (name, plan.places.key(of).digest): of for name in plan.videos.entries for of in plan.video(name).steps.values()
    }
    for words in (words[5:] for words in commands if words[5] not in ("publish", "report")):
        flags = dict(word.split("=", 1) for word in words if "=" in word)
        del words[words.index("--log") : words.index("--log") + 2]
        with opened_below(root) as opened:
            stage.main(words)
        keyed = {
            path.absolute() for step in steps[flags["--video"], flags["--key"]].with_inputs() for path in step.files()
        }
        assert not {path for path in opened if keyed.isdisjoint([path, *path.parents])}, words[0]
        seen |= opened
    assert seen
