"""What is set aside outlasts later runs, and ``everypoint clean`` of another folder."""

from types import SimpleNamespace

import pytest

from everypoint.base.artifacts import atomic
from everypoint.interfaces.commands.run.clean import clean
from everypoint.pipeline.plan.patches.origins import Made
from everypoint.pipeline.plan.patches.previous import PreviousResults


@pytest.mark.slow_repeats
@pytest.mark.parametrize("trouble", ["no record", "discarded", "killed", "no log"])
def test_a_model_that_no_run_can_restore_is_never_pruned(tmp_path, trouble):
    model, log = tmp_path / "model.pt", tmp_path / "train.jsonl"
    job = SimpleNamespace(output=[str(model), str(log)])
    previous = PreviousResults(SimpleNamespace(made=lambda job: job.made))
    for content, own in (("first", trouble), ("second", ""), ("the third", "")):
        for file in [model] if own == "no log" else [model, log]:
            atomic.write_text(file, content)
        job.made = None if own == "no record" else Made("" if own == "discarded" else content, 1, 0.0)
        assert previous.would_drop(job) == (content == "the third")
        for _ in range(2):  # as after a run that ended before its first job
            previous.keep(job, is_recorded=own != "killed")
        previous.prune(job)
    kept = sorted(path.read_text() for path in tmp_path.glob(".previous/*/model.pt"))
    assert (kept[0], len(kept)) == ("first", 2)


def test_clean_stays_inside_its_own_results(tmp_path):
    mine, theirs = tmp_path / "mine", tmp_path / "theirs"
    inner = "a/optimize/cadex/.previous/model.pt"
    for folder in (mine, theirs, mine / "copy"):
        for name in ("sources.json", inner, ".previous/tracks"):
            atomic.write_text(folder / name, "{}")
    for link, target in (("baseline", ""), ("b", "a"), ("a/optimize/linked", "a/optimize/cadex")):
        (mine / link).symlink_to(theirs / target)
    (tmp_path / "shortcut").symlink_to(mine)
    assert "left alone" in clean(tmp_path / "shortcut")
    for name in (inner, ".previous/tracks"):
        assert [(folder / name).exists() for folder in (mine, theirs, mine / "copy")] == [False, True, True]
