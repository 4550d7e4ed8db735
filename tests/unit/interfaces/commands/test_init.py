"""``everypoint init`` writes a project that is valid, and never replaces a user's file."""

from pathlib import Path

import pytest
import yaml

from everypoint.__main__ import main
from everypoint.applications.report.experiment import papers_of
from everypoint.config.load import load_config, parse_config
from everypoint.config.variants import preset_of
from everypoint.pipeline.plan.files import ready_experiments
from everypoint.pipeline.plan.recipes import recipe_of

CONFIG = Path("workflow_config.yaml")


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("chain", ["raft", "cotracker"])
def test_the_commented_example_is_valid_and_has_an_effect(chain, monkeypatch):
    monkeypatch.setattr("everypoint.config.effects._warn_once", pytest.fail)
    assert main(["init", "a: b #c", "--chain", chain]) == 0
    head, _, example = CONFIG.read_text("utf-8").partition("# overrides:")
    config = parse_config(yaml.safe_load(head + "overrides:" + example.replace("#", "")))
    assert config.videos == "a: b #c"
    assert list(config.overrides) == list(config.methods) == [f"omnimotion-{chain}"]


@pytest.mark.parametrize(
    ("chain", "gpus", "advice"),
    [("raft", "0", "This machine has a GPU"), ("cotracker", "", "as published needs a GPU")],
)
def test_a_chain_tells_what_it_fits_and_leads_to_the_published_method(chain, gpus, advice, monkeypatch, capsys):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", gpus)
    monkeypatch.setenv("PATH", "")  # without sbatch
    assert main(["init", "--chain", chain]) == 0
    said, text = capsys.readouterr().out, CONFIG.read_text("utf-8")
    assert advice in said
    assert all("other losses than the paper's" in of for of in (said, text))
    assert "replace omnimotion-raft by omnimotion" in said
    config = parse_config(yaml.safe_load(text.replace("omnimotion-raft", "omnimotion")))
    assert preset_of(config, config.methods[0]).long_tracks is None


def test_omnimotions_experiment_has_the_papers_rows_for_each_data_set():
    assert main(["init", "--experiment", "omnimotion", "--dataset", "tapvid-rgb-stacking"]) == 0
    config, tapvid = load_config(CONFIG), load_config(ready_experiments()["tapvid"])
    (ours,), (same,) = (papers_of(of.table.published, config.dataset) for of in (config, tapvid))
    assert (ours, ours.rows["OmniMotion"][0]) == (same, 77.5)


def test_videos_in_the_folder_itself_are_used():
    Path("clip.MP4").touch()
    assert main(["init"]) == 0
    assert yaml.safe_load(CONFIG.read_text("utf-8")) == {"videos": ".", "methods": ["quick"]}


def test_a_second_call_adds_only_what_is_missing():
    CONFIG.write_text("seed: 3\n", "utf-8")
    assert main(["init"]) == main(["init"]) == 0
    assert CONFIG.read_text("utf-8") == "seed: 3\n"
    assert Path("profiles/slurm/partitions.yaml").is_file()


@pytest.mark.parametrize(
    ("mine", "flags", "message"),
    [
        ("Snakefile", [], "another Snakefile"),
        (CONFIG.name, ["--chain", "raft"], "already"),
        ("notes.txt", ["--methods", "raft"], "omnimotion-raft"),
    ],
)
def test_a_refusal_writes_nothing(mine, flags, message, capsys):
    Path(mine).write_text("# mine\n", "utf-8")
    assert main(["init", *flags]) == 1
    assert message in capsys.readouterr().err
    assert [path.name for path in Path().iterdir()] == [mine]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ready_experiments())
def test_a_ready_experiment_becomes_the_configuration(name):
    assert main(["init", "--experiment", name]) == 0
    assert load_config(CONFIG) == load_config(ready_experiments()[name])
    assert CONFIG.read_text("utf-8").startswith("# ")


@pytest.mark.parametrize(
    ("flags", "videos", "dataset"), [(["a: \\1 #c"], "a: \\1 #c", None), (["--dataset", "my.pkl"], None, "my.pkl")]
)
def test_an_experiment_runs_on_other_videos(flags, videos, dataset):
    assert main(["init", *flags, "--experiment", "cadex"]) == 0
    assert (load_config(CONFIG).videos, load_config(CONFIG).dataset) == (videos, dataset)


def test_a_project_gets_an_experiment_beside_its_configuration(capsys):
    CONFIG.write_text("videos: [clips, more]\n", "utf-8")
    assert main(["init", "--experiment", "thesis"]) == 0
    assert CONFIG.read_text("utf-8") == "videos: [clips, more]\n"
    assert load_config("experiments/thesis.yaml").videos == load_config(CONFIG).videos
    assert "snakemake --configfile experiments/thesis.yaml" in capsys.readouterr().out


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("methods", "size"), [(["omnimotion", "cadex"], (256, 256)), (["cadex"], (480, 854))])
def test_the_papers_methods_on_tapvid_get_their_recipes_and_rows(methods, size):
    assert main(["init", "--dataset", "tapvid-davis", "--methods", *methods]) == 0
    config = load_config(CONFIG)
    assert config.frames.resize == size
    for method in methods:
        assert preset_of(config, method).depends() == recipe_of(f"{method}/full").depends()
    rows = {row: scores[0] for paper in config.table.published for row, scores in paper.rows.items()}
    assert (rows["OmniMotion"], rows["CaDeX++"]) == (51.7, 59.4)


@pytest.mark.parametrize(
    ("dataset", "size"), [("kinetics", [256, 256]), ("kinetics/0_of_1.pkl", [256, 256]), (".", None)]
)
def test_pickles_get_the_protocol_whatever_they_are_called(dataset, size, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "kinetics").mkdir()
    (tmp_path / "kinetics/0_of_1.pkl").touch()
    assert main(["init", "--dataset", dataset]) == 0
    assert yaml.safe_load((tmp_path / "workflow_config.yaml").read_text()).get("frames", {}).get("resize") == size
