"""After any sequence of ordinary actions, the results equal a fresh run's, and nothing valid was computed twice.

Between runs, results are also copied, moved, linked, cleaned and partly lost, and a stage is corrected.
A user edits files, leaves notes in every folder, and pastes a job. Runs stop, fail, split videos, or omit the preset.
After each step, no model and no user's content is lost, each documented path is current or absent, and ``status``
agrees with a dry run.

``EVERYPOINT_SEQUENCES=0:200`` runs the seeds 0 to 199 instead of the first few.
"""

import contextlib
import copy
import itertools
import os
import random
import re
import shutil
import tempfile
from pathlib import Path

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.journal import Journal
from everypoint.errors import EverypointError
from everypoint.interfaces.commands import stage
from everypoint.interfaces.commands.run.clean import clean
from everypoint.interfaces.commands.run.job_states import job_states
from everypoint.interfaces.commands.run.planned_states import reconciled_states
from everypoint.pipeline.plan.display.job_record import read_record
from everypoint.pipeline.plan.in_process import run_stage
from everypoint.pipeline.shards import store
from tests.unit.pipeline.shards.in_process import run_shards
from tests.workflow.conftest import ROOT, TINY, Run, Workflow, frames_of, kill, sha256, snapshot
from tests.workflow.failing_reads import fail_reads
from tests.workflow.users import Editor


def seeds(count):
    return range(*map(int, os.environ.get("EVERYPOINT_SEQUENCES", str(count)).split(":")))


class Project:
    """A user's list of clips, the files beside them, and the options. Each public method is one ordinary action."""

    ACTIONS = ("add", "change", "remove", "move", "label", "option", "option", "go_back", "go_back", "go_back")

    def __init__(self, chance, names):
        self._chance, self._names, self._place = chance, names, 0
        clips = {name: (names.index(name), 0) for name in names[:-1]}  # each has a scene and an edition of it
        self.state = {"clips": clips, "labels": {}, "max_frames": None, "seed": 0, "grid": 2, "on_cut": "warn"}
        self._before = copy.deepcopy(self.state)
        self._write()

    def act(self, action=""):
        before, action = copy.deepcopy(self.state), action or self._chance.choice(self.ACTIONS)
        getattr(self, action)(self._chance.choice(sorted(self.state["clips"])))
        self._before = before
        self._write()
        return action

    def add(self, _):
        self.state["clips"] = {name: (scene, 0) for scene, name in enumerate(self._names)} | self.state["clips"]

    def change(self, name):
        scene, edition = self.state["clips"][name]
        self.state["clips"][name] = scene, (edition + 1) % 3

    def rename(self, name):
        """Give a clip another name. If that is taken, the two swap."""
        other = self._chance.choice([one for one in self._names if one != name])
        swapped = {name: other, other: name}
        self.state["clips"] = {swapped.get(one, one): clip for one, clip in self.state["clips"].items()}

    def remove(self, name):
        if len(self.state["clips"]) > 1:
            del self.state["clips"][name]

    def move(self, _):
        self.folder.rename(f"place{self._place + 1}")
        self._place += 1

    def label(self, name):
        """Add, change or remove the file of points."""
        self.state["labels"][name] = (self.state["labels"].get(name, 0) + 1) % 3

    def option(self, _):
        key, values = self._chance.choice([("max_frames", [None, 3]), ("seed", [0, 1, 2]), ("grid", [2, 3])])
        self.state[key] = self._chance.choice([value for value in values if value != self.state[key]])

    def split(self, _):
        """Begin or cease to split the clips. They have no cut, so each becomes one shot."""
        self.state["on_cut"] = "warn" if self.state["on_cut"] == "split" else "split"

    def tracked(self, name):
        """The name of the folder that has the tracks of a clip."""
        return f"{name}-shot01" if self.state["on_cut"] == "split" else name

    def go_back(self, _):
        self.state = self._before

    @property
    def folder(self):
        return Path(f"place{self._place}")

    def keys(self, start=0, *, splits=True):
        frames, grid = {"max_frames": self.state["max_frames"], "start": start}, self.state["grid"]
        frames |= {"on_cut": self.state["on_cut"]} if splits else {}
        return {"videos": str(self.folder), "frames": frames, "seed": self.state["seed"], "queries": {"grid": grid}}

    def made_from(self, name, *, with_points):
        """What the tracks or the model of a clip depend on; None if there is no such clip."""
        if name not in (state := self.state)["clips"]:
            return None
        points = state["labels"].get(name) or f"grid {state['grid']}"
        return (
            state["clips"][name],
            state["max_frames"],
            state["seed"],
            state["on_cut"],
            points if with_points else None,
        )

    def _write(self):
        """Bring the files into line with the state, and leave the unchanged ones untouched."""
        wanted = {}
        for name, (scene, edition) in self.state["clips"].items():
            for t, frame in enumerate(frames_of("two_planes", 4)):
                image = np.roll(frame, (5 * scene, 7 * edition), (0, 1))
                wanted[self.folder / name / f"{t}.png"] = cv2.imencode(".png", image)[1].tobytes()
            if label := self.state["labels"].get(name):
                wanted[self.folder / f"{name}.queries.csv"] = f"t,x,y\n0,{20 * label},30\n".encode()
        for path in self.folder.glob("*"):
            if path not in wanted and path.name not in self.state["clips"]:
                shutil.rmtree(path) if path.is_dir() else path.unlink()
        for path, content in wanted.items():
            if not path.exists() or path.read_bytes() != content:
                atomic.write_bytes(path, content)


def copy_results(*omitted):
    """Replace the results with a copy that lacks the files with these patterns."""
    shutil.copytree("results", "copy", ignore=shutil.ignore_patterns(*omitted))
    shutil.rmtree("results")
    os.rename("copy", "results")


def link_and_clean(folder):
    """Move a folder of the results to another disk and link it. Then clean other results, which link to all this."""
    if folder.exists() and not folder.is_symlink():
        folder.symlink_to(folder.rename(Path(tempfile.mkdtemp(dir=Path.cwd()), folder.name)))
    others = Path(tempfile.mkdtemp(dir=Path.cwd()))
    (others / "sources.json").write_text("{}")
    for target in (Path("results"), folder):
        (others / target.name).symlink_to(target.absolute())
    assert clean(others).startswith("Nothing is unused")


def models():
    """The hashes of the models in the results and in their store."""
    folders = [
        *Path("results").glob("[!.]*/optimize"),
        *Path("results").glob("*/edited/optimize"),
        *Path("results/.store").glob("**"),
    ]
    return {sha256(path) for folder in folders for path in folder.glob("*/model*.pt")}


class Kill(BaseException):
    pass


class WithShards:
    """``run`` returns the clips that it has tracked. Each clip keeps its current and its previous tracks."""

    names, with_points, keys = "abcd", True, {"methods": ["draft"], "shards": {"size": 3}}
    chores = ("", "", "clean", "clean", "copy", "copy visible files", "link", "remove a shard")
    actions = ("",) * 8  # random ones; a renamed clip keeps its name in the data set
    troubles = ("", "", "", "", "kill", "read error", "mistake")

    def __init__(self):
        # By clip, the current and the previous state that it may have. After a disturbed run there are several pairs.
        self._possible = {name: {(None, None)} for name in self.names}

    def has(self, name, state):
        return all(state in pair for pair in self._possible[name])

    def note(self, name, state, trouble):
        pairs, new = self._possible[name], None if trouble == "mistake" else state
        self._possible[name] = {pair if pair[0] == new else (new, pair[0]) for pair in pairs}
        self._possible[name] |= pairs if trouble else set()

    def handle_results(self, chore, chance):
        without_current, without_previous = self._disturb(chore, chance)
        for name in without_current:
            self._possible[name] |= {(None, previous) for _, previous in self._possible[name]}
        for name in without_previous:
            self._possible[name] = {(current, None) for current, _ in self._possible[name]}

    def _disturb(self, chore, chance):
        """Returns the clips whose tracks may be gone, and those whose previous tracks are."""
        tables = sorted(Path("results/clips").glob("*/[0-9]*.parquet"))
        if chore == "copy":
            copy_results()
        elif chore == "copy visible files":
            has_journals = any(Path("results/.work").glob("*.journal"))
            copy_results(".*")
            return self.names if has_journals else (), self.names
        elif chore == "link":
            link_and_clean(Path("results/tracks"))
        elif chore == "clean":
            clean(Path("results"))
            return (), self.names
        elif chore == "remove a shard" and tables:
            table, before = chance.choice(tables), everypoint.open_dataset("results")
            lost = {row["name"] for row in before.table.to_pylist() if row["shard"] == int(table.stem)}
            for path in [*Path("results/tracks").glob(f"*/{table.stem}-*"), *[table] * (len(tables) > 1)]:
                path.unlink()
            after = everypoint.open_dataset("results")
            assert set(after.names) == set(before.names) - lost
            recorded = atomic.read_json("results/shards.json")["clips"].keys()
            assert {*after.names, *after.failures["name"].to_pylist()} >= recorded
            return set(self.names) - set(after.names), ()
        return (), ()

    def run(self, keys, trouble, chance):
        tracked, writes, last = [], itertools.count(), chance.randrange(12)

        def killing(function):
            def call(*arguments, **named):
                if "results" in str(getattr(arguments[0], "path", arguments[0])) and next(writes) == last:
                    raise Kill
                return function(*arguments, **named)

            return call

        expected = {"kill": Kill, "read error": (EverypointError, OSError)}.get(trouble, ())
        with pytest.MonkeyPatch.context() as patch, contextlib.suppress(expected):
            patch.setattr(store, "CLIPS_PER_FILE", 2)
            if trouble == "kill":
                for owner, name in ((atomic, "_replace"), (Journal, "append"), (Journal, "clear")):
                    patch.setattr(owner, name, killing(getattr(owner, name)))
            if trouble == "read error":
                fail_reads(range(first := chance.randrange(50), first + chance.choice([1, 30])), patch.setattr)
            run_shards(self.keys | keys, tracked)
        return tracked

    def edit(self, editor):
        return [editor.add_a_column()]

    def results(self, project):
        dataset = everypoint.open_dataset("results")
        assert dataset.table["cause"].null_count == len(dataset)
        return {name: dataset[name] for name in dataset.names}


class PerVideo:
    """``run`` starts Snakemake, and returns the videos of which it has computed flows, matches or a model."""

    names, with_points = "ab", False
    keys = TINY | {"methods": ["motion-model"]}
    chores = ("copy", "copy visible files", "link", "move one video", "upgrade", "clean")
    actions = ("", "option", "change", "rename", "split", "split")
    troubles = ("kill", "until", "other preset", "read error", "mistake")

    def __init__(self):
        self._stored, self._upgrades = set(), 0  # the states whose models the store surely has, under any name

    def has(self, _, state):
        return state in self._stored

    def note(self, _, state, trouble):
        if state and not trouble:
            self._stored.add(state)

    def handle_results(self, chore, chance):
        folder = chance.choice([path for name in self.names if (path := Path("results", name)).exists()])
        if chore == "link":
            link_and_clean(folder)
        elif chore == "move one video":  # into results that know nothing of it
            folder.rename("moving")
            copy_results(".store")
            self._stored.clear()
            os.rename("moving", folder)
        elif chore == "copy":
            copy_results()
        elif chore == "clean":
            clean(Path("results"), frames=chance.random() < 0.5)
            self._stored.clear()
        elif chore == "upgrade":
            self._upgrades += 1
            self._stored.clear()
        else:
            copy_results(".*")
            self._stored.clear()

    def run(self, keys, trouble, chance):
        keys |= {"methods": ["chain"]} if trouble == "other preset" else {}
        work, flags = Workflow(Path.cwd(), **self.keys | keys), ["--until", "queries"] * (trouble == "until")
        work.update(*["optimize"] * self._upgrades)
        self.work = copy.copy(work)  # without failing reads
        if trouble == "read error":
            failing = range(first := chance.randrange(8), first + chance.choice([1, 30]))
            process = chance.choice(["snakemake", "forkserver", "forkserver"])  # the driver, or every job
            work.prelude += "import sys\nfrom tests.workflow.failing_reads import fail_reads\n"
            work.prelude += f"if sys.argv[1].endswith({process!r}): fail_reads({failing})"
        output, last = "", chance.randrange(1, 7) if trouble == "kill" else 1000
        with work.start(
            None, "--workflow-profile", str(ROOT / "profiles/default"), *flags, environment={"PYTHONPATH": str(ROOT)}
        ) as process:
            for line in process.stdout:  # which ends with the last job
                output += line.decode()
                if output.count("    wildcards:") >= last:
                    kill(process)
        assert trouble or process.returncode == 0, output
        self.has_started = "    wildcards:" in output or (process.returncode == 0 and not flags)
        self.last = Run(process.returncode, output)
        jobs = [job.split() for job in self.last.jobs if trouble != "other preset"]
        return [job[1].partition("-")[0] for job in jobs if job[0] in ("flow", "matches", "optimize") and job[1:]]

    def edit(self, editor):
        return [editor.act(), editor.act()]

    def results(self, project):
        paths = {name: f"results/{project.tracked(name)}/tracks/motion-model" for name in project.state["clips"]}
        return {name: everypoint.load_tracks(f"{path}/tracks.npz") for name, path in paths.items()}


def paste_a_fit(run, editor):
    """Paste a fit of this run on a copy of its matches that has other bytes. Then edit its result, and repeat it."""
    words = next(words[5:] for words in run.commands if words[5] == "optimize")
    matches, before = Path(words[words.index("--matches") + 1]), snapshot(Path("results"))
    copied = shutil.copytree(matches.parent, Path("mine", matches.parent.name)) / matches.name
    atomic.save_npz(copied, **atomic.load_npz(matches), mine=1)
    for _ in range(2):
        stage.main([*words, "--matches", str(copied)])
        (curve,) = Path("trials").glob("*/optimize-*/train.jsonl")
        editor.write(curve, curve.read_bytes() + os.urandom(4).hex().encode())
    assert snapshot(Path("results")) == before


def check_sequence(mode, seed):
    chance, story = random.Random(seed), []
    project = Project(chance, mode.names)
    editor = Editor(random.Random(f"edits {seed}"))

    def run(trouble):
        story.append(trouble or "run")
        finished = models()
        computed = mode.run(project.keys(start=100 if trouble == "mistake" else 0), trouble, chance)
        assert finished <= models(), f"a model is lost: {story}"
        states = {name: project.made_from(name, with_points=mode.with_points) for name in mode.names}
        for name in computed:
            assert not mode.has(name, states[name]), f"{name} was computed twice: {story}"
        for name, state in states.items():
            mode.note(name, state, trouble)
        assert not editor.lost(), f"a user's content is lost: {story}"
        if isinstance(mode, PerVideo) and mode.has_started:
            assert_current_or_absent(mode, project, story)
            assert_status_agrees_with_a_dry_run(mode.work, story)

    run("")
    assert not list(Path("results").rglob("edited"))
    if isinstance(mode, PerVideo):
        paste_a_fit(mode.last, editor)
    chores, actions, troubles = (chance.sample(of, len(of)) for of in (mode.chores, mode.actions, mode.troubles))
    for chore, action, trouble in zip(chores, actions, [*troubles, ""], strict=True):
        story.append(chore)
        mode.handle_results(chore, chance)
        assert chore != "clean" or not editor.lost(), f"a user's content is lost: {story}"
        editor.forget_lost()
        story += [project.act(action), *mode.edit(editor)]
        editor.leave_notes()
        run(trouble)
    clean(Path("results"))
    assert not editor.lost(), f"a user's content is lost: {story}"
    assert_equal_to_fresh_results(mode, project, story)


def fresh_tracks(mode, project, name):
    return run_stage("tracks", project.folder / name, "fresh", **mode.keys | project.keys(splits=False))


def assert_current_or_absent(mode, project, story):
    """A table is exempt if its key file was left out of a copy, and the run has not come to replace it."""
    for name in project.state["clips"]:
        for table in Path("results").glob(f"{name}*/tracks/motion-model/tracks.csv"):
            is_tracked = table.parts[1] == project.tracked(name)
            if (is_tracked and story[-1] == "run") or table.with_name(".key.json").exists():
                assert is_tracked, (table, story)
                assert story[-1] != "mistake", (table, story)
                fresh = fresh_tracks(mode, project, name).with_name("tracks.csv")
                assert table.read_bytes() == fresh.read_bytes(), (table, story)


def assert_status_agrees_with_a_dry_run(work, story):
    """Both must find work for the same videos. A job that was killed after its last write may be called failed."""
    planned = set(re.findall(r"^    log: results/([^/]+)/", work.finished("-n").output, re.MULTILINE))
    logged = job_states(work.results, *read_record(work.results), is_active=False)
    undone = {
        job.video or "report"
        for job in reconciled_states(work.results, logged, {}, is_active=False)
        if job.state != "done"
    }
    assert planned <= undone if story[-1] == "kill" else planned == undone, (planned, undone, story)


def assert_equal_to_fresh_results(mode, project, story):
    results = mode.results(project)
    assert results.keys() == project.state["clips"].keys(), story
    for name, tracks in results.items():
        fresh = everypoint.load_tracks(fresh_tracks(mode, project, name))
        assert tracks.xy.tobytes() == fresh.xy.tobytes(), (name, story)
        assert tracks.meta == fresh.meta or project.tracked(name) != name, (name, story)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("seed", seeds(3))
def test_with_shards(seed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    check_sequence(WithShards(), seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(1))
def test_per_video(seed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    check_sequence(PerVideo(), seed)


FLAGS = (
    *("--rerun-triggers mtime", "--rerun-triggers mtime --forcerun optimize", "--rerun-triggers input --forcerun flow"),
    *("--until frames", "--until queries", "--until optimize", "--omit-from optimize", "--batch videos=1/1 videos"),
    *("--allowed-rules matches optimize --forcerun matches", "--consider-ancient flow=frames,meta tracks=queries"),
    *("--touch", "--touch --forceall", "--touch --forceall --rerun-triggers mtime", "--drop-metadata", "--no-hooks"),
    *("--ignore-incomplete --keep-incomplete", "--delete-all-output", "--delete-temp-output", "--all-temp"),
    *("--forceall --until flow", "--cleanup-metadata results/a/optimize/motion-model/model.pt"),
)
DESCRIBING = ("-n", "--summary", "--detailed-summary", "--filegraph", "--list-changes params")


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(1))
def test_with_flags_of_snakemake(seed, tmp_path, monkeypatch):
    """A run with flags may fail or be refused. The next ordinary one must repair all that it has left."""
    monkeypatch.chdir(tmp_path)
    mode, chance, story = PerVideo(), random.Random(seed), []
    project, editor = Project(chance, mode.names), Editor(chance)
    project.ACTIONS = ("change", "change", "label", "option", "option", "go_back")

    def run(flags):
        story.append(flags)
        finished = models()
        done = Workflow(tmp_path, **mode.keys | project.keys()).run(*flags.split())
        assert finished <= models(), f"a model is lost: {story}"
        assert not editor.lost(), f"a user's content is lost: {story}"
        assert done.code == 0 or "Building DAG" in done.output or "cannot be used" in done.output, done.output
        return done

    assert run(chance.choice(["", "", "--until flow"])).code == 0
    for flags in chance.sample(FLAGS, 5):
        story.append(project.act())
        editor.leave_notes()
        run(flags)
    files = snapshot(Path("results"))
    assert run(chance.choice(DESCRIBING)).code == 0, story
    assert snapshot(Path("results")) == files, story
    assert (last := run("")).code == 0, (story, last.output)
    assert run("-n").jobs == [], story
    assert_equal_to_fresh_results(mode, project, story)
