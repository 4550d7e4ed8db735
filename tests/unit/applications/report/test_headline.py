"""The headline names its video, and a fit that has missed what moves is a warning."""

from everypoint.applications.report import tables
from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.applications.report.scores import Mean


def test_the_headline_says_where_its_figure_is_from():
    def remark(*names):
        means = {"strided": {"quick": Mean(names, [], {"average_jaccard": 0.9}, {})}}
        return tables.facts([VideoReport(name) for name in "abc"], ["quick"], means, {"quick": ["quick"]})[2][2]

    assert remark("b").startswith("on “b”")
    assert remark("b", "c").startswith("mean of 2 videos")


def test_a_fit_that_has_missed_what_moves_is_a_warning():
    def warnings(**last):
        rows = [{"step": 1, "error_moving": 9.0, "error_still": 5.0, "motion": 9.0}, {"step": 2, **last}]
        return VideoReport("a", results={"cadex": PresetReport(train_rows=rows)}).all_warnings

    (sentence,) = warnings(error_moving=8.0, error_still=0.7, motion=9.0)
    assert sentence.startswith("cadex: the fit has missed what moves")
    assert not warnings(error_moving=1.0, error_still=0.7, motion=9.0)
    assert not warnings(error=8.0)  # nothing moves, or an earlier release has written the rows
    assert warnings(error_moving=1.0, error_still=0.7, motion=9.0, window="next")  # the window before has missed it
