"""Another workflow imports ours as a module, in the layout of snakedeploy."""

import pytest
import yaml

import everypoint
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import ROOT, TINY, add_scene

pytestmark = pytest.mark.slow
MODULE = f"""
module ep:
    snakefile: "{ROOT.as_posix()}/Snakefile"
    config: config["everypoint"]
"""
RULES = """
use rule * from ep as ep_*

use rule tracks from ep as ep_tracks with:
    threads: 1

rule optimize:
    output: touch("made-long-ago.txt")

rule frames:
    default_target: True
    input: "made-long-ago.txt", "tracked/report.html"
    output: touch("theirs.txt")

onstart:
    ep.onstart()
"""


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace()
    keys = {"methods": ["motion-model"], "overrides": {"motion-model": small("motion-model", 2, refine=False)}}
    keys |= {"results": "tracked", "frames": {"on_cut": "split"}}
    (folder.folder / "my.yaml").write_text(yaml.safe_dump({"theirs": 1, "everypoint": TINY | keys}))
    (folder.folder / "made-long-ago.txt").touch()
    folder.snakefile = folder.folder / "workflow" / "Snakefile"
    folder.snakefile.parent.mkdir()
    folder.snakefile.write_text(MODULE + RULES)
    add_scene(folder.videos, "scene", truth=False)
    return folder


def test_renamed_rules_run_beside_foreign_ones_that_have_our_names(workflow):
    null = "--config", "everypoint={frames: {max_side: null}}"
    ours = ["frames", "long_tracks", "optimize", "queries", "report", "shots", "tracks"]
    assert workflow.finished(*null).rules == [*(f"ep_{rule}" for rule in ours), "frames"]
    for path in [
        path for name in ("long_tracks.npz", "tracks.npz") for path in workflow.folder.glob(f"tracked/s*/**/{name}")
    ]:
        path.unlink()
    assert workflow.finished("-n", "ep_all", *null).rules == ["ep_all", "ep_report", "restore_ep_tracks"]


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (MODULE + '    prefix: "sub"\n' + RULES, "set the key results"),
        (MODULE + '    pathvars:\n        results="sub"\n' + RULES, "set the key results"),
        (MODULE + RULES + MODULE.replace('config["everypoint"]', "{}") + "use rule * from ep\n", "two configurations"),
    ],
    ids=["prefix", "pathvars", "twice"],
)
def test_what_cannot_work_is_refused(workflow, text, sentence):
    workflow.snakefile.write_text(text)
    run = workflow.run("-n")
    assert run.code == 1
    assert sentence in run.output.splitlines()[-1]


def test_shards_need_no_onstart_and_obey_forcerun(workflow):
    keys = {"methods": ["draft"], "results": "set", "shards": {"size": 2, "overlays": 0}, "queries": {"grid": 2}}
    workflow.snakefile.write_text(MODULE.replace('config["everypoint"]', repr(keys)) + "use rule * from ep as ep_*\n")
    workflow.finished()
    assert everypoint.open_dataset(workflow.folder / "set").names == ["scene"]
    forced = workflow.finished("-n", "--forcerun", "ep_long_tracks", "ep_queries")
    assert "replaces the tracks of 1 clip (scene), because that was requested" in forced.output


OWN_RULE = """
rule mine:
    input: "results/given.txt"
    output: "results/mine.txt"
    params: config["threshold"]
    resources: mem_mb=10**9
    shell: "echo {params} {resources.mem_mb} ${{MALLOC_ARENA_MAX:-unset}} > {output}"
"""
IMPORT = MODULE.replace('config["everypoint"]', repr(TINY)) + "use rule * from ep as ep_*\n"


@pytest.fixture
def own(workspace, monkeypatch):
    """A workflow with one rule, which does not import ours yet."""
    monkeypatch.delenv("MALLOC_ARENA_MAX", raising=False)
    folder = workspace(threshold=1)
    folder.results.mkdir()
    for file in (folder.videos / "a.mp4", folder.results / "given.txt"):
        file.touch()
    folder.snakefile = folder.folder / "Snakefile"
    folder.snakefile.write_text(OWN_RULE)
    return folder


@pytest.mark.parametrize(
    ("text", "backend"), [(OWN_RULE + IMPORT, "file"), (IMPORT + OWN_RULE, "db")], ids=["after", "before"]
)
def test_an_import_leaves_target_records_resources_and_environment_alone(own, text, backend):
    flags = "--persistence-backend", backend
    own.finished(*flags)
    own.snakefile.write_text(text)
    assert own.finished(*flags).jobs == []
    own.configure(threshold=2)
    assert own.finished(*flags).jobs == ["mine"]
    assert (own.results / "mine.txt").read_text() == "2 1000000000 unset\n"
    assert sorted(path.name for path in own.results.iterdir()) == ["given.txt", "mine.txt"]
    own.snakefile.write_text(OWN_RULE)
    assert own.finished(*flags).jobs == []
