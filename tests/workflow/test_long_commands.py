"""No command line grows with the number of files or options."""

import itertools

import pytest

from tests.workflow.conftest import add_scene


@pytest.mark.slow
def test_a_command_with_many_pairs_starts(workspace):
    ids = [f"marker_on_the_left_side_{number}" for number in range(75)]
    work = workspace(measure={"distances": list(map(list, itertools.combinations(ids, 2)))})
    add_scene(work.videos, "clip", frames=3, truth=False)
    (work.videos / "clip.queries.csv").write_text(
        "t,x,y,id\n" + "".join(f"0,{9 + x},30,{of}\n" for x, of in enumerate(ids))
    )
    work.finished(environment={"EVERYPOINT_NO_FORKS": "1"})
    assert (work.results / "clip/logs/measure.chain.flags.json").stat().st_size > 2**17  # Linux's limit for a word
