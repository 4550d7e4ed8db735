"""The store keeps every expensive result: real runs after other options, names, folders, flags and damage."""

import shutil

import pytest

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.interfaces.commands.run.clean import clean
from everypoint.pipeline.plan.in_process import run_stage
from tests.workflow.conftest import TINY, Run, Workflow, add_scene, sha256

pytestmark = pytest.mark.slow  # the tests share one finished run
MODEL = "clip/optimize/motion-model/model.pt"


@pytest.fixture(scope="module")
def finished(workspace):
    work = workspace(methods=["motion-model"])
    add_scene(work.videos, "clip", frames=4, truth=False)
    work.finished()
    return work


@pytest.fixture
def work(finished, tmp_path):
    """A copy of a finished run."""
    shutil.copytree(finished.folder, tmp_path, dirs_exist_ok=True, ignore=shutil.ignore_patterns(".snakemake"))
    return Workflow(tmp_path, **finished.config)


def expensive(run):
    """The expensive stages that a run computes."""
    return set(run.rules) & {"flow", "features", "matches", "long_tracks", "window", "optimize"}


def stored_models(store):
    return {sha256(path) for path in store.glob("keys/optimize/*/model.pt")}


def test_any_number_of_changes_can_be_undone(work):
    files, config = (work.results / MODEL, work.tracks("clip", "motion-model")), work.config
    before = list(map(sha256, files))
    work.configure(**config, frames={"max_frames": 3})
    for run in (work.finished("-n"), work.finished()):
        assert "because options have changed (frames.max_frames: null -> 3)." in run.output
    work.finished("--config", "seed=1")
    work.configure(**config)
    assert not expensive(work.finished())
    assert list(map(sha256, files)) == before
    assert work.finished("-n").jobs == []

    store = work.results / ".store"
    assert "unused results of optimize" in clean(work.results, dry_run=True)
    assert len(stored_models(store)) == 3
    clean(work.results)
    assert stored_models(store) == {before[0]}
    assert work.finished("-n").jobs == []


def test_other_names_of_a_video_and_its_preset_compute_nothing(work):
    (work.videos / "clip").rename(work.videos / "renamed")
    work.configure(**work.config | {"methods": ["mine"], "variants": {"mine": {"preset": "motion-model"}}})
    run = work.finished()
    assert not expensive(run)
    assert "restore_tracks" in run.rules
    meta = everypoint.load_tracks(work.tracks("renamed", "mine")).meta
    assert (meta["video"], meta["preset"]) == ("renamed", "mine")


def test_a_corrected_model_is_fitted_again_and_the_former_one_is_kept(work):
    before = sha256(work.results / MODEL)
    work.update("optimize")
    assert expensive(run := work.finished()) == {"optimize"}
    assert "an update of everypoint has corrected the stage optimize" in run.output
    assert len(list(work.results.glob(".store/keys/optimize/*/model.pt"))) == 2
    assert before in stored_models(work.results / ".store")


def test_a_forced_fit_keeps_the_former_model(work):
    assert work.finished("--forcerun", "optimize").rules == ["optimize", "report", "tracks"]
    assert len(list(work.results.glob(".store/keys/optimize/*/model.pt"))) == 2
    assert work.finished("-n").jobs == []


def test_a_failed_fit_loses_no_model(work):
    before = sha256(work.results / MODEL)
    shutil.rmtree(work.results / ".store")  # so only the results have it
    work.finished("--until", "matches", "--config", "seed=1")
    (frames := work.results / "clip/frames/frames.npy").write_bytes(b"\0" * frames.stat().st_size)
    work.run("--config", "seed=1", "--allowed-rules", "optimize", "--", f"results/{MODEL}")
    frames.unlink(missing_ok=True)
    assert "optimize" not in work.finished().rules
    assert sha256(work.results / MODEL) == before


@pytest.mark.parametrize("name", [MODEL, "clip/tracks/motion-model/tracks.npz"])
def test_writing_to_a_result_does_not_spoil_the_store(work, name):
    whole = (path := work.results / name).read_bytes()
    with path.open("r+b") as file:
        file.write(b"overwritten")
    assert not expensive(work.finished("--", f"results/{name}"))
    assert path.read_bytes() == whole


def test_a_damaged_entry_is_computed_again(work):
    before = sha256(work.results / MODEL)
    shutil.rmtree(work.results / "clip" / "optimize")
    (stored,) = work.results.glob(".store/keys/optimize/*/model.pt")
    stored.write_bytes(b"damaged")
    work.run()
    work.finished()
    assert sha256(work.results / MODEL) == before


def test_two_runs_at_once_share_one_fit_and_clean_respects_both(tmp_path):
    works = [Workflow(tmp_path / name, methods=["motion-model"], store=str(tmp_path / "store")) for name in "ab"]
    for work in works:
        add_scene(work.videos, work.folder.name, frames=4, truth=False)
    for work, process in [(work, work.start(work.folder / "output.txt")) for work in works]:
        run = Run(process.wait(), (work.folder / "output.txt").read_text())
        assert run.code == 0, run.output
    logs = [path.read_text() for path in tmp_path.glob("?/results/?/logs/optimize.*.log")]
    assert sorted("restored from" in log for log in logs) == [False, True]

    works[0].finished("--config", "seed=1")
    clean(works[0].results)
    assert len(stored_models(tmp_path / "store")) == 2
    shutil.rmtree(works[1].results)
    clean(tmp_path / "store")
    assert stored_models(tmp_path / "store") == set(map(sha256, works[0].results.glob("a/optimize/*/model.pt")))


def test_python_takes_the_model_of_the_workflow(work, monkeypatch):
    monkeypatch.chdir(work.folder)
    keys = work.config | {"store": "results/.store"}
    model = run_stage("optimize", "videos/clip", "elsewhere", **keys)
    assert sha256(model) == sha256(work.results / MODEL)
    assert len(list(work.results.glob(".store/keys/optimize/*/model.pt"))) == 1


def test_clean_stays_inside_its_own_results(tmp_path):
    mine, theirs = tmp_path / "mine", tmp_path / "theirs"
    inner = "a/optimize/cadex/.damaged/model.pt"
    for folder in (mine, theirs, mine / "copy"):
        for name in ("sources.json", inner):
            atomic.write_text(folder / name, "{}")
    for link, target in (("baseline", ""), ("b", "a"), ("a/optimize/linked", "a/optimize/cadex")):
        (mine / link).symlink_to(theirs / target)
    (tmp_path / "shortcut").symlink_to(mine)
    assert "left alone" in clean(tmp_path / "shortcut")
    assert (mine / "a/edited/optimize/cadex/damaged/model.pt").exists()  # since no run has recorded it
    assert [(folder / inner).exists() for folder in (mine, theirs, mine / "copy")] == [False, True, True]


def test_clean_deletes_the_intermediate_results_of_former_options(workspace):
    def with_gaps(*gaps):
        flow = TINY["overrides"]["all"]["flow"] | {"gaps": list(gaps)}
        changes = TINY["overrides"] | {"all": TINY["overrides"]["all"] | {"flow": flow}}
        work.configure(methods=["motion-model"], overrides=changes)

    def counts():
        return [len(list(work.results.glob(of))) for of in ("clip/flow/*", ".store/keys/flow/*/", "clip/matches/*")]

    work = workspace()
    add_scene(work.videos, "clip", frames=4, truth=False)
    for gaps in ((1,), (1, 2)):
        with_gaps(*gaps)
        work.finished()
    planned = clean(work.results, dry_run=True)
    assert counts() == [2, 2, 2]
    assert clean(work.results).splitlines()[:-1] == planned.splitlines()[:-1]
    assert counts() == [1, 1, 1]
    assert work.finished("-n").jobs == []
    with_gaps(1, 3)
    work.finished("--until", "flow")  # no result uses these flows yet
    clean(work.results)
    assert "flow" not in work.finished().rules


def test_results_without_their_keyed_folders_need_no_new_fit(work):
    before = sha256(work.results / MODEL)
    for folder in [*work.results.glob("clip/*/.*/"), *work.results.glob("clip/*/*/.*/"), work.results / ".store"]:
        shutil.rmtree(folder)
    assert work.finished("-n").jobs == []
    run = work.finished("--config", "queries={grid: 3}")
    assert "tracks" in run.rules
    assert not expensive(run)
    assert sha256(work.results / MODEL) == before


def test_deleted_frames_are_not_decoded_for_a_job_that_reads_only_their_description(tmp_path):
    work = Workflow(tmp_path)
    add_scene(work.videos, "clip", frames=4)
    work.finished()
    clean(work.results, frames=True)
    assert not list(work.results.rglob("frames.npy"))
    assert work.finished("--forcerun", "evaluate").rules == ["evaluate", "report"]
    assert "frames" in work.finished("--forcerun", "tracks").rules
