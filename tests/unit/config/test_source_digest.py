"""Which edits of a plug-in change the digest of its code."""

import sys
from types import SimpleNamespace

import pytest

from everypoint.config.extensions.digest import source_digest

FILES = {
    "mine/__init__.py": "from .terms import loss, other\n",
    "mine/terms.py": """import beside
from . import tools
SCALE = 2
UNUSED = 3
TABLE = {}
TABLE["key"] = 4
def loss(batch):
    "A docstring."
    from mine.late import offset
    return SCALE * tools.norm(batch) + beside.BIAS + offset  # a comment
def other(batch):
    return UNUSED - 5
""",
    "mine/tools.py": "def norm(x):\n    return x**6\n",
    "mine/late.py": "offset = 7\n",
    "beside.py": "BIAS = 8\n",
}
RELEVANT = [("SCALE *", "SCALE /"), *((digit, "9") for digit in "24678"), ("= 7", "= = 7")]
HARMLESS = [("docstring", "text"), ("comment", "note"), (" + ", "+"), ("3", "9"), ("5", "9"), ("other", "renamed")]


@pytest.mark.parametrize("edit", RELEVANT + HARMLESS)
def test_only_code_that_a_function_uses_counts(edit, tmp_path, monkeypatch):
    def digest(folder, old, new):
        (folder / "mine").mkdir(parents=True)
        for name, code in FILES.items():
            (folder / name).write_text(code.replace(old, new))
        monkeypatch.setitem(sys.modules, "mine", SimpleNamespace(__file__=str(folder / "mine/__init__.py")))
        return source_digest("mine", "loss")

    assert (digest(tmp_path / "a", "", "") != digest(tmp_path / "b", *edit)) == (edit in RELEVANT)


def test_the_import_of_a_module_also_reaches_its_package(tmp_path, monkeypatch):
    (package := tmp_path / "mine").mkdir()
    (package / "terms.py").write_text("import mine.tools\ndef loss(batch):\n    return mine.SCALE\n")
    monkeypatch.setitem(sys.modules, "mine.terms", SimpleNamespace(__file__=str(package / "terms.py")))
    digests = set()
    for scale in (1, 2):
        (package / "__init__.py").write_text(f"SCALE = {scale}\n")
        digests.add(source_digest("mine.terms", "loss"))
    assert len(digests) == 2


@pytest.mark.parametrize(
    ("edited", "counts"), [("a.json", True), ("data/b.npy", True), ("c.json", False), ("d.log", False)]
)
def test_the_data_files_that_the_code_names_count(edited, counts, tmp_path, monkeypatch):
    code = 'def track():\n    return HERE / "a.json", HERE / "data" / "b.npy", HERE / "d.log"\nUNUSED = "c.json"\n'
    (tmp_path / "probe.py").write_text(code)
    (tmp_path / "data").mkdir()
    monkeypatch.setitem(sys.modules, "probe", SimpleNamespace(__file__=str(tmp_path / "probe.py")))
    digests = set()
    for content in ("1", "2"):
        (tmp_path / edited).write_text(content)
        digests.add(source_digest("probe", "track"))
    assert len(digests) == 1 + counts


@pytest.mark.parametrize(
    ("module", "edited", "counts"),
    [
        ("probe", "assets/small/w.pt", True),
        ("probe", "results/clip/w.pt", False),  # the code does not name these folders
        ("my.nets.probe", "my/nets/any/deep/folder/w.pt", True),
        ("my.nets.probe", "my/files/w.pt", True),
        ("my.nets.probe", "assets/small/w.pt", True),
        ("my.nets.probe", "results/clip/w.pt", False),
    ],
)
def test_weights_count_at_any_depth(module, edited, counts, tmp_path, monkeypatch):
    source = tmp_path / f"{module.replace('.', '/')}.py"
    for path in (source, tmp_path / edited):
        path.parent.mkdir(parents=True, exist_ok=True)
    source.write_text('def track():\n    return HERE / "assets" / "small" / "w.pt"\n')
    monkeypatch.setitem(sys.modules, module, SimpleNamespace(__file__=str(source)))
    digests = set()
    for content in ("1", "2"):
        (tmp_path / edited).write_text(content)
        digests.add(source_digest(module, "track"))
    assert len(digests) == 1 + counts


IMPORTS = {
    "from nets.model import SPEED": True,
    "from model import SPEED": True,  # by sys.path
    "SPEED = importlib.import_module(f'nets.{NAME}').SPEED": True,
    "from library.model import SPEED": False,
}


@pytest.mark.parametrize("place", ["checkout", "site-packages"])
@pytest.mark.parametrize("line", IMPORTS)
def test_other_packages_count_if_they_belong_to_the_project(line, place, tmp_path, monkeypatch):
    root = tmp_path / place
    records = {"library": "library/model.py,,"} | ({} if place == "checkout" else {"my": "probe.py,,\nnets/model.py,,"})
    for name, record in records.items():
        (root / f"{name}-1.dist-info").mkdir(parents=True)
        (root / f"{name}-1.dist-info/RECORD").write_text(record)
    (root / "probe.py").write_text(f"{line}\ndef track():\n    return SPEED\n")
    monkeypatch.setitem(sys.modules, "probe", SimpleNamespace(__file__=str(root / "probe.py")))
    monkeypatch.syspath_prepend(root / "nets")
    digests = set()
    for speed in (1, 2):
        for package in ("nets", "library"):
            (root / package).mkdir(exist_ok=True)
            (root / package / "model.py").write_text(f"SPEED = {speed}\n")
        digests.add(source_digest("probe", "track"))
    assert len(digests) == 1 + IMPORTS[line]
