"""Runs in the results of earlier releases: they are computed again, and no model is destroyed."""

import os
import shutil

import pytest
import yaml

from everypoint.config.load import deep_merge
from everypoint.interfaces.commands.run.clean import clean
from tests.shared import results_of
from tests.workflow.conftest import Workflow, sha256, snapshot
from tests.workflow.test_store import stored_models

pytestmark = pytest.mark.slow


def upgraded(release, tmp_path):
    old = results_of(release)
    shutil.copytree(old, tmp_path, dirs_exist_ok=True, copy_function=shutil.copyfile)
    for folder, _, _ in os.walk(tmp_path):
        os.chmod(folder, 0o755)
    sources = tmp_path / "results" / "sources.json"
    sources.write_text(sources.read_text().replace("/data/example", str(tmp_path)))
    work = Workflow(tmp_path)
    work.defaults = {}
    keys = yaml.safe_load((old / "workflow_config.yaml").read_text())
    work.configure(**deep_merge(keys, {"overlay": {"enabled": False}}))
    return work


def models_of(work):
    return {path.parent.name: sha256(path) for path in work.results.glob("*/optimize/[!.]*/model.pt")}


def test_the_last_release_is_computed_again_and_its_models_are_kept(tmp_path):
    work = upgraded("4de9250c", tmp_path)
    models, files = models_of(work), snapshot(work.results)
    assert set(models) == {"small", "published"}
    assert "an update of everypoint has corrected the stage frames" in work.finished("-n").output
    assert snapshot(work.results) == files
    shutil.rmtree(work.results / ".store")  # so that the run must save them
    assert work.finished().rules.count("optimize") == len(models)
    assert set(models.values()) | set(models_of(work).values()) == stored_models(work.results / ".store")
    assert not list(work.results.rglob("edited"))
    assert work.finished("-n").jobs == []


def test_the_models_of_a_release_without_keys_in_its_paths_are_kept(tmp_path):
    work = upgraded("9cfc8d1f", tmp_path)
    models = models_of(work)
    work.finished("--until", "frames")
    assert stored_models(work.results / ".store") == set(models.values())


@pytest.mark.parametrize("release", ["d4aa83e", "de50e70a"])
def test_the_models_of_an_older_release_are_kept_in_the_store(tmp_path, release):
    work = upgraded(release, tmp_path)
    models = models_of(work)
    assert "an earlier release has made them" in work.finished("-n").output
    work.finished("--until", "frames")
    assert set(models.values()) <= stored_models(work.results / ".store")
    assert "Add --earlier" in clean(work.results)
    assert set(models.values()) <= stored_models(work.results / ".store")
    clean(work.results, earlier=True)
    assert not stored_models(work.results / ".store")
