"""A printed command with other flags computes what they ask for, and changes no result of a run."""

import json
import shlex
import shutil
from pathlib import Path

import numpy as np
import pytest

from everypoint.base.artifacts.runs.key import DIGITS, KEY_FILE, Key, load_key
from everypoint.errors import InputError
from everypoint.interfaces.commands import stage
from tests.workflow.conftest import Workflow, add_scene, snapshot

pytestmark = pytest.mark.slow
OVERRIDES = {"features": None, "refine": False, "long_tracks": {"per_frame": 30}, "optimize": {"steps": 7}}
MODEL = "results/clip/optimize/motion-model/model.pt"
MORE_STEPS = '"steps":7', '"steps":9'


@pytest.fixture(scope="module")
def finished(workspace):
    work = workspace(methods=["motion-model"], overrides={"all": OVERRIDES})
    add_scene(work.videos, "clip", frames=4, truth=False)
    return work, {words[5]: words[5:] for words in work.finished("--until", "optimize").commands}


@pytest.fixture
def paste(finished, tmp_path, monkeypatch, capsys):
    """In a copy of the run, a function that runs an edited command, and returns the output that it names."""
    work, commands = finished
    shutil.copytree(work.folder, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)

    def run(name, edit=("", ""), *more):
        before = snapshot(tmp_path / "results")
        text = shlex.join(commands[name])
        assert edit[0] in text
        try:
            stage.main([*shlex.split(text.replace(*edit)), *map(str, more)])
        finally:
            assert snapshot(tmp_path / "results") == before
        return Path(capsys.readouterr().err.rpartition("The result of this trial is ")[2].strip())

    return run


def steps_of(model):
    return json.loads(model.with_name("train.jsonl").read_text().splitlines()[-1])["step"]


@pytest.mark.parametrize("more", [(), ("--force",), ("--output", MODEL)], ids=str)
def test_another_option_is_computed_outside_of_the_results(paste, more):
    model = paste("optimize", MORE_STEPS, *more)
    assert model.match("trials/clip/optimize-*/model.pt")
    assert (steps_of(model), steps_of(Path(MODEL))) == (9, 7)


def test_a_trial_has_the_key_and_the_model_of_a_run_with_its_option(paste, tmp_path):
    model = paste("optimize", MORE_STEPS, "--output", "mine/model.pt")
    assert model == Path("mine/model.pt")
    overrides = {"all": OVERRIDES | {"optimize": {"steps": 9}}}
    Workflow(tmp_path, methods=["motion-model"], overrides=overrides).finished("--until", "optimize")
    assert load_key(model.with_name(KEY_FILE)).digest == load_key(Path(MODEL).with_name(KEY_FILE)).digest
    assert model.read_bytes() == Path(MODEL).read_bytes()


def test_another_seed_or_input_gives_another_model(paste):
    tracks = paste("long_tracks", ('"per_frame":30', '"per_frame":60'))
    (planned,) = Path("results/clip/long_tracks").glob("*/long_tracks.npz")
    assert len(np.load(tracks)["xy"]) > len(np.load(planned)["xy"])
    shutil.copyfile(tracks, "own.npz")  # which has no key
    flags = ("--seed=1",), ("--long-tracks", tracks), ("--long-tracks", "own.npz")
    seeded, chained, own = (paste("optimize", ("", ""), *more) for more in flags)
    assert len({seeded, chained, own}) == 3
    assert len({path.read_bytes() for path in (Path(MODEL), seeded, chained)}) == 3
    assert own.read_bytes() == chained.read_bytes()


def test_an_input_that_was_edited_in_its_place_makes_a_trial_with_another_key(paste):
    (planned,) = Path("results/clip/long_tracks").glob("*/long_tracks.npz")
    arrays = dict(np.load(planned))
    np.savez(planned, **arrays | {"xy": arrays["xy"] * np.float32(0.9)})
    model = paste("optimize")
    assert load_key(model.with_name(KEY_FILE)).digest != load_key(Path(MODEL).with_name(KEY_FILE)).digest
    assert model.read_bytes() != Path(MODEL).read_bytes()


def test_other_frames_are_decoded(paste):
    assert len(np.load(paste("frames", ("", ""), '--options={"max_frames":2}'))) == 2


@pytest.mark.parametrize("output", ["model.pt", "videos/clip/model.pt", "new/other.pt", "results/clip/frames/model.pt"])
def test_an_output_among_other_files_is_refused(paste, output):
    with pytest.raises(InputError, match="cannot be the output"):
        paste("optimize", MORE_STEPS, "--output", output)


def test_the_unfinished_folder_of_another_job_is_refused(paste, tmp_path):
    (folder := tmp_path / "other" / "optimize" / "draft" / f".{'0' * DIGITS}").mkdir(parents=True)
    Key("0" * DIGITS).save(folder / KEY_FILE)
    (folder / "train.jsonl").touch()
    with pytest.raises(InputError, match="cannot be the output"):
        paste("optimize", MORE_STEPS, "--output", str(folder / "model.pt"))


def test_a_command_that_only_restores_is_refused(paste):
    with pytest.raises(InputError, match="--forcerun optimize"):
        paste("optimize", MORE_STEPS, "--why=the store has its result")
