"""The commands, options and links of the README and of the manual fit the program and each other."""

import re
import runpy
import shlex

import pytest
import yaml

from everypoint.__main__ import parser
from everypoint.config.effects import flat_options
from everypoint.config.load import parse_config
from everypoint.config.reference.common_options import is_common, options_along
from everypoint.config.trackers import TRACKERS
from everypoint.config.variants import preset_of
from tests.shared import ROOT

PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").glob("*.md"))]
PAGES += sorted((ROOT / "benchmarks").glob("*.md"))
each_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)


def commands(text):
    """The lines of code blocks that call everypoint with arguments."""
    blocks = "\n".join(re.findall(r"```(?:sh|bash)\n(.*?)```", text, re.DOTALL) + re.findall(r"(?m)^    (.*)", text))
    lines = re.findall(r"(?m)^(?:\.venv/bin/)?everypoint (.*)", blocks)
    return [words for line in lines if (words := shlex.split(line, comments=True))]


def anchors(page):
    """As GitHub derives them from headings."""
    headings = re.findall(r"(?m)^#+ (.*)", page.read_text())
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def test_every_command_has_valid_arguments():
    found, known = [words for page in PAGES for words in commands(page.read_text())], parser()
    assert len(found) > 20
    for words in found:
        assert callable(known.parse_args(words).run), words


# Those of plugins.md need its packages, with which tests/workflow/test_plugin_page.py runs them.
@pytest.mark.parametrize("page", [page for page in PAGES if page.name != "plugins.md"], ids=lambda page: page.name)
def test_every_configuration_is_valid(page):
    text = page.read_text()
    blocks = re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)
    for keys in map(yaml.safe_load, blocks + re.findall(r"`(overrides: \{[a-z][^`]*\}\})`", text)):
        config = parse_config(keys, page.name)
        for name in {*config.methods, *config.overrides} - {"all"}:
            assert preset_of(config, name).tracker


@each_page
def test_every_link_leads_to_a_file_and_its_heading(page):
    for path, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", page.read_text()):
        target = page.parent / path if path else page
        assert target.exists(), path
        assert not anchor or anchor in anchors(target), f"{path}#{anchor}"


def test_code_names_only_pages_that_exist():
    folders = "everypoint", "experiments", "examples", "rules", "profiles"
    files = [path for name in folders for path in (ROOT / name).rglob("*") if path.suffix in {".py", ".yaml", ".smk"}]
    named = {page for path in files for page in re.findall(r"\bdocs/[\w-]+\.md", path.read_text("utf-8"))}
    named |= {f"docs/{page}" for page in re.findall(r"\(([\w-]+\.md)", (ROOT / "docs/tour.ipynb").read_text("utf-8"))}
    assert len(named) > 20
    assert [page for page in named if not (ROOT / page).exists()] == []


def test_the_index_links_every_page_on_github_too():
    index = ROOT / "docs" / "index.md"
    linked = {(index.parent / path).resolve() for path in re.findall(r"\]\(([^)#]+)", index.read_text())}
    assert {page.resolve() for page in (*PAGES, *index.parent.glob("*.ipynb")) if page != index} == linked


def test_the_page_of_benchmarks_lists_each_script_under_its_folder():
    root = ROOT / "benchmarks"
    sections = re.findall(r"## (\w+)\n([^#]*)", (root / "README.md").read_text())
    listed = {(folder, name) for folder, text in sections for name in re.findall(r"`(\w+(?:\.\w+|(?=/)))/?`", text)}
    scripts = [path.relative_to(root) for pattern in ("*/**/*.py", "*/*.yaml") for path in root.glob(pattern)]
    assert listed == {path.parts[:2] for path in scripts if path.parts[0] != "out"}


@each_page
def test_modules_have_their_current_names(page):
    text = page.read_text()
    paths = re.findall(r"\b(?:everypoint|tests|benchmarks)/[\w/]+\.(?:py|yaml|json)\b", text)
    assert [path for path in paths if not (ROOT / path).exists() and not path.endswith("/pan.py")] == []  # an example


@pytest.mark.slow
def test_the_page_of_the_python_interface_has_todays_docstrings():
    made = runpy.run_path(str(ROOT / "docs" / "python_page.py"))
    assert made["PAGE"].read_text() == made["page"](), "run python docs/python_page.py"


def options_in_guides():
    """The options of presets that guides name: as paths in code spans, and as keys under ``overrides`` or a variant."""
    paths = set()
    no_guides = "config.md", "decisions.md", "CONTRIBUTING.md", "RESULTS.md"
    for page in (page for page in PAGES if page.name not in no_guides):
        text = page.read_text()
        paths |= set(re.findall(r"`([a-z_]+(?:\.[a-z_]+)+)[`:]", text))
        for keys in map(yaml.safe_load, re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)):
            for changes in (*keys.get("overrides", {}).values(), *keys.get("variants", {}).values()):
                paths |= set(flat_options(changes))
    for path in sorted(paths):
        for tracker in TRACKERS.values():
            if {key for _, key in options_along(tracker, path)} == set(path.split(".")):
                yield tracker, path


def test_no_option_of_a_guide_is_marked_as_advanced():
    found = list(options_in_guides())
    assert len(found) > 20
    assert sorted({path for tracker, path in found if not is_common(tracker, path)}) == [], "add them to IN_GUIDES"


def test_examples_with_workers_have_a_main_guard():
    """Python 3.14 forks no workers by default, so each of them imports the script."""
    pages = [ROOT / "README.md", *(ROOT / "docs").glob("*.md")]
    examples = [code for page in pages for code in re.findall(r"```python\n(.*?)```", page.read_text(), re.DOTALL)]
    assert all("__main__" in code for code in examples if re.search(r"num_workers|Pool(Executor)?\(", code))
