"""Rules of the project that ruff cannot check, over every tracked file. Each check is also shown to find violations."""

import ast
import collections
import itertools
import shutil
import subprocess
from collections.abc import Callable, Iterator
from functools import cache

import pytest

from tests.guards import Finding, deletions, entry_points, layers, texts, writes
from tests.shared import ROOT

# Files that may write without everypoint.base.artifacts: (file, finding) -> reason.
ALLOWED_WRITES = {
    ("everypoint/base/host/worker.py", "os.fdopen writes to a final name"): "it is the pipe to the parent process",
    ("everypoint/data/points/python_tables.py", "?.to_csv writes to a final name"): "without a path, it returns text",
    ("everypoint/data/assets/download.py", "open writes to a final name"): "its caller passes a temporary file",
    (
        "everypoint/data/assets/download.py",
        "shutil.copyfileobj writes to a final name",
    ): "its caller passes a temporary file",
    ("everypoint/data/assets/hub.py", "shutil.copyfile writes to a final name"): "its callers pass a temporary file",
    ("everypoint/data/video/sources/content.py", "open writes to a final name"): "a cache that ignores cut lines",
    ("everypoint/pipeline/plan/display/job_record.py", "open writes to a final name"): "its reader ignores cut lines",
    ("everypoint/motion/files.py", "torch.save writes to a final name"): "it writes into memory",
    ("everypoint/data/assets/hub.py", "os.link writes to a final name"): "its callers pass a temporary file",
    (
        "everypoint/data/assets/web.py",
        "open writes to a final name",
    ): "an unfinished download, which a later run continues",
    (
        "everypoint/interfaces/commands/run/watch.py",
        "?.open writes to a final name",
    ): "a log, written while people read it",
}

# The files and folders that delete without removal.remove, and why no user's file among the results is at risk.
ALLOWED_DELETIONS = {
    "base/artifacts/runs/removal.py": "it is that function",
    "base/artifacts/atomic.py": "its own temporary files",
    "base/artifacts/checkpoint.py": "the checkpoints of the running fit",
    "base/artifacts/journal.py": "its own file",
    "base/artifacts/locks.py": "its own file",
    "base/artifacts/runs/fit_link.py": "its own link",
    "base/artifacts/runs/heartbeat.py": "its own files",
    "base/artifacts/runs/notes.py": "the notes of the running job's killed try",
    "base/artifacts/runs/scratch.py": "temporary folders",
    "base/host/worker.py": "temporary folders",
    "base/numerics/compiled.py": "the cache of compiled loops",
    "data/assets/": "downloads",
    "data/marks/saving.py": "the user's own deletions beside a video",
    "data/points/saving.py": "the user's own deletions beside a video",
    "trackers/sweep/checkpoint.py": "the checkpoint of the running job",
    "motion/training/snapshots.py": "the snapshots of the running fit",
    "applications/propagate/stored.py": "the viewer's cache, whose files are named by digests",
    "pipeline/jobs/job.py": "the markers of the running job",
    "pipeline/plan/cluster/": "the markers of jobs",
    "pipeline/plan/display/job_record.py": "its own file",
    "pipeline/plan/frozen.py": "its own files in .snakemake",
    "pipeline/shards/tracking.py": "a temporary folder",
    "pipeline/stages/window.py": "the unfinished work of the running job",
    "interfaces/commands/run/demo.py": "an input that the demo has made",
    "interfaces/commands/run/watch.py": "the markers of jobs",
    "interfaces/viewer/": "its caches, and the user's own deletions beside a video",
}


@cache
def tracked() -> tuple[str, ...]:
    """The files under version control that exist."""
    if shutil.which("git") is None or not (ROOT / ".git").exists():
        pytest.skip("not a git checkout: these tests look at tracked files")
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    return tuple(name for name in listed.split("\0") if name and (ROOT / name).is_file())


def text_of(name: str) -> str:
    """The text of a file; '' for a binary one."""
    content = (ROOT / name).read_bytes()
    return "" if b"\0" in content else content.decode()


@cache
def tree_of(name: str) -> ast.Module:
    return ast.parse(text_of(name), name)


@pytest.fixture(scope="module", autouse=True)
def trees_released():
    """The garbage collector would visit their millions of nodes in all later tests."""
    yield
    tree_of.cache_clear()
    layers._imports.cache_clear()


def modules(*folders: str) -> list[str]:
    return [name for name in tracked() if name.endswith(".py") and name.startswith(folders)]


def refuse(names: list[str], check: Callable[[str], Iterator[Finding]]) -> None:
    """Fail with ``file:line: problem`` for every finding that is not allowed."""
    findings = [
        f"{name}:{found.line}: {found.text}"
        for name in names
        for found in check(name)
        if (name, found.text) not in ALLOWED_WRITES
    ]
    if findings:
        pytest.fail("\n".join(findings), pytrace=False)


# ------------------------------------------------------------------------------------------------- the project


def test_packages_import_only_from_lower_layers():
    refuse(modules("everypoint/"), lambda name: layers.upward_imports(name, tree_of(name)))


@pytest.mark.parametrize("folder", layers.ORDERS)
def test_the_order_of_a_folder_lists_exactly_its_members(folder):
    names = {layers.module_of(name) for name in modules(folder.replace(".", "/") + "/")} - {folder}
    assert {layers.place_in(folder, name)[0] for name in names} == set(" ".join(layers.ORDERS[folder]).split())


@pytest.mark.parametrize("folder", [name.replace(".", "/") for name in layers.ORDERS if "." in name])
def test_each_folder_begins_with_a_guide_without_imports(folder):
    guide = tree_of(f"{folder}/__init__.py")
    assert len(guide.body) == 1
    assert "Begin with" in ast.get_docstring(guide)


def test_no_folder_is_crowded():
    names = [name for name in modules("everypoint/") if not name.endswith("__init__.py")]
    counts = collections.Counter(name.rpartition("/")[0] for name in names)
    assert {folder: count for folder, count in counts.items() if count > 25} == {}
    assert len({name.split("/")[1] for name in names if name.count("/") > 1}) == 13


def test_no_files_import_each_other_in_a_circle():
    assert layers.circle({name: tree_of(name) for name in modules("everypoint/")}) == []


@pytest.mark.slow
def test_files_are_written_through_artifacts():
    names = [
        name
        for name in modules("everypoint/", "scripts/", "pips_training/")
        if not name.startswith("everypoint/base/artifacts/")
    ]
    refuse(names, lambda name: writes.direct_writes(tree_of(name)))


def test_every_allowed_write_still_exists():
    for name, text in ALLOWED_WRITES:
        assert text in [found.text for found in writes.direct_writes(tree_of(name))], f"{name}: remove it from the list"


@pytest.mark.slow
def test_one_function_deletes_among_the_results():
    allowed = tuple(f"everypoint/{name}" for name in ALLOWED_DELETIONS)
    others = [name for name in modules("everypoint/") if not name.startswith(allowed)]
    refuse(others, lambda name: deletions.deletions(tree_of(name)))
    for start in allowed:
        assert any(list(deletions.deletions(tree_of(name))) for name in modules(start)), (
            f"{start}: remove it from the list"
        )


@pytest.mark.slow
def test_no_file_names_a_registry_or_a_path_of_one_machine():
    refuse(list(tracked()), lambda name: texts.registry_hosts(text_of(name)))
    refuse(list(tracked()), lambda name: texts.machine_paths(text_of(name)))


def test_no_loaded_file_may_run_code():
    """Ruff checks the imports of pickle modules; these are the options of numpy and torch."""
    refuse(modules("everypoint/", "scripts/", "pips_training/"), lambda name: texts.unsafe_loads(text_of(name)))


def test_no_large_or_weight_like_file_is_tracked():
    """Clips and the weights of others are downloaded, never committed."""
    sizes = {name: (ROOT / name).stat().st_size for name in tracked()}
    references = [sizes.pop(name) for name in tracked() if name.startswith(("tests/vectors/", "tests/promises/"))]
    assert sum(references) < 10 * 2**20
    assert [name for name, size in sizes.items() if size > 2_000_000] == []
    weights = [name for name in tracked() if name.endswith((".pt", ".pth", ".ckpt", ".safetensors", ".pkl", ".whl"))]
    # These are our own, from train_live.py and train_selection.py in training.
    ours = ["live/choice", "live/descriptors", "selection/weights"]
    assert weights == [f"everypoint/trackers/{name}.safetensors" for name in ours]


# ------------------------------------------------------------------------------- every check can find a violation


@pytest.mark.parametrize(
    "snippet",
    [
        "open('a', 'w').write('x')",
        "open('a', mode='ab')",
        "open('a', 'r+')",
        "open('a', mode)",
        "import gzip\ngzip.open('a', 'xb')",
        "path.open('w')",
        "path.write_text('x')",
        "(folder / 'a').write_bytes(b'')",
        "from pathlib import Path\nPath('a').write_text('x')",
        "import numpy as np\nnp.savez('a', b=1)",
        "from numpy import save as keep\nkeep('a', b)",
        "import numpy as np\nnp.memmap('a', 'u1', 'w+')",
        "import numpy as np\nnp.lib.format.open_memmap('a', mode='w+')",
        "array.tofile('a')",
        "import torch\ntorch.save(x, 'a')",
        "import cv2\ncv2.imwrite('a.png', x)",
        "import imageio.v3 as iio\niio.imwrite('a.mp4', x)",
        "import imageio_ffmpeg\nimageio_ffmpeg.write_frames('a.mp4', (1, 1))",
        "import json\njson.dump(x, file)",
        "figure.savefig('a.png')",
        "import shutil\nshutil.copyfile('a', 'b')",
        "import os\nos.replace('a', 'b')",
        "write_with(p, lambda file: numpy)\nopen(file, 'w')",
    ],
)
def test_a_direct_write_is_found(snippet):
    assert list(writes.direct_writes(ast.parse(snippet)))


@pytest.mark.parametrize(
    "snippet",
    [
        "open('a')\nopen('a', 'rb')\npath.open()\npath.open('r')\nbackend.open(frames)",
        "with atomic_path(p) as temporary, open(temporary, 'wb') as file:\n    file.write(b'')",
        "import torch\nwith atomic.atomic_path(p) as t:\n    torch.save(x, t)",
        "import cv2\nwith atomic_path(p) as t:\n    name = str(t)\n    cv2.imwrite(name, x)",
        "import torch\natomic.write_with(p, lambda file: torch.save(x, file))",
        "import torch\ndef put(file):\n    torch.save(x, file)\nwrite_with(p, put)",
        "from everypoint.base.artifacts import atomic\natomic.write_text(p, 'x')",
        "from everypoint.base.artifacts.atomic import write_text\nwrite_text(p, 'x')",
        "text.replace('a', 'b')\nimport io\nio.StringIO().write('x')",
    ],
)
def test_reading_and_atomic_writes_are_accepted(snippet):
    assert list(writes.direct_writes(ast.parse(snippet))) == []


@pytest.mark.parametrize(
    ("snippet", "is_found"),
    [
        ("(folder / 'a').unlink()", True),
        ("import os\nos.remove('a')", True),
        ("from shutil import rmtree as clear\nclear('a')", True),
        ("import shutil\nstack.callback(shutil.rmtree, 'a')", True),
        ("items.remove(a)\nfolder.rmdir()", False),
    ],
)
def test_a_deletion_is_found(snippet, is_found):
    assert bool(list(deletions.deletions(ast.parse(snippet)))) == is_found


@pytest.mark.parametrize(
    ("path", "snippet", "refused"),
    [
        ("everypoint/trackers/chain.py", "from everypoint.pipeline.stages import flow", True),
        ("everypoint/applications/measure/plane.py", "import everypoint.applications.report.html", True),
        ("everypoint/data/scenes/render.py", "import everypoint.data.video.paths", True),  # in the same layer
        ("everypoint/motion/fit.py", "def f():\n    from everypoint import tracking", True),
        ("everypoint/geometry.py", "from everypoint.config.options import Options", True),
        ("everypoint/base/artifacts/video.py", "from everypoint.data.video import decode", True),
        (
            "everypoint/base/artifacts/stored_tracks.py",
            "def f():\n    from everypoint.applications.measure import plane",
            True,
        ),
        ("everypoint/trackers/chain.py", "from everypoint.artifacts.tracks import Tracks", True),  # a former path
        ("everypoint/trackers/chain.py", "from everypoint.attic import old", True),
        ("everypoint/trackers/chain.py", "from . import base", True),
        ("everypoint/__init__.py", "from everypoint.errors import EverypointError", True),
        ("everypoint/__init__.py", "from everypoint.api import track", False),
        ("everypoint/pipeline/stages/tracks.py", "from everypoint.api import track", True),
        ("everypoint/trackers/chain.py", "from everypoint.trackers.base import Tracker", False),
        ("everypoint/trackers/chain.py", "from everypoint import __version__, geometry", False),
        ("everypoint/data/video/decoding/decode.py", "from everypoint.base.artifacts.video import VideoMeta", False),
        ("everypoint/pipeline/stages/flow.py", "from everypoint.trackers import chain\nimport numpy.random", False),
        ("everypoint/__main__.py", "from everypoint.pipeline.stages import cli", False),
    ],
)
def test_imports(path, snippet, refused):
    assert bool(list(layers.upward_imports(path, ast.parse(snippet)))) == refused


@pytest.mark.parametrize(
    ("last", "found"),
    [
        ("from everypoint.correspondences.flow.a import name", "flow.a flow.b flow flow.a"),
        ("def f():\n    from everypoint.correspondences.flow import a", "flow.a flow.b flow flow.a"),
        ("if TYPE_CHECKING:\n    import everypoint.correspondences.flow.b", "flow.b flow flow.b"),
        ("from everypoint import __version__, errors", ""),
    ],
)
def test_a_circle_is_found(last, found):
    files = {
        "a": "from everypoint.correspondences.flow import b",
        "b": "from everypoint.correspondences.flow import name",
        "__init__": last,
    }
    circle = layers.circle(
        {f"everypoint/correspondences/flow/{name}.py": ast.parse(text) for name, text in files.items()}
    )
    assert set(itertools.pairwise(circle)) == set(
        itertools.pairwise(f"everypoint.correspondences.{name}" for name in found.split())
    )


@pytest.mark.parametrize(
    "line",
    [
        "https://files.python" + "hosted.org/packages/a.tar.gz",
        "--in" + "dex-url https://example.org/simple",
        "--extra-in" + "dex-url x",
        "pip install --find" + "-links wheels .",
        "see py" + "pi.org/project/torch",
        "url: https://example.org/a-1.0-py3-none-any." + "whl",
    ],
)
def test_a_registry_is_found(line):
    assert list(texts.registry_hosts(f"first\n{line}\n"))


@pytest.mark.parametrize("path", ["work/main", "root/.cache", "home/me/videos", "tmp/x", "Users/me"])
@pytest.mark.parametrize("before", ["", "cd ", '"', "path=", "(", "file://"])
def test_a_machine_path_is_found(path, before):
    assert list(texts.machine_paths(f"{before}/{path}"))


@pytest.mark.parametrize(
    "line", ["results/tmp/x", "{folder}/work", "~/home/x", "https://example.org/home/", "https://home/x", "/path/to/x"]
)
def test_other_paths_are_accepted(line):
    assert list(texts.machine_paths(line)) == []


def test_an_unsafe_load_is_found():
    assert list(texts.unsafe_loads("np.load('a.npy', allow_pickle=True)"))
    assert list(texts.unsafe_loads("torch.load('a.pt', weights_only=flag)"))
    assert list(texts.unsafe_loads("torch.load('a.pt', weights_only=True)\nnp.load('a.npy', allow_pickle=False)")) == []


@pytest.mark.slow
def test_entry_points_assemble_no_tracker():
    names = modules(*(f"everypoint/{package}" for package in entry_points.PACKAGES))
    refuse(names, lambda name: entry_points.own_trackers(tree_of(name)))


@pytest.mark.parametrize(
    ("code", "found"),
    [
        ("from everypoint.trackers.base import TrackInputs as Inputs", True),
        ("clip.ClipTracker(inputs)", True),
        ("api.Clip(frames)", True),
        ("Clip.of(footage, name)", False),
    ],
)
def test_a_tracker_of_an_entry_point_is_found(code, found):
    assert bool(list(entry_points.own_trackers(ast.parse(code)))) == found
