"""The report draws the supervision of a few fits, first of those that have missed what moves."""

from everypoint.applications.report import supervision
from everypoint.applications.report.data import PresetReport, VideoReport
from tests.unit.applications.inspection.made import META

GOOD = PresetReport(train_rows=[{"step": 1, "error_moving": 1.0, "error_still": 1.0, "motion": 9.0}])
MISSED = PresetReport(train_rows=[{"step": 1, "error_moving": 8.0, "error_still": 1.0, "motion": 9.0}])


def test_fits_with_a_warning_are_drawn_first(tmp_path, monkeypatch):
    monkeypatch.setattr(supervision, "MAX_FITS", 2)
    results = {"a": GOOD, "b": GOOD, "c": MISSED}
    videos = [
        VideoReport(name, META, {"quick": PresetReport(), "fit": of}, folder=tmp_path) for name, of in results.items()
    ]
    sections = supervision.plan_sections(videos)
    assert {name: section.is_drawn for name, (section,) in sections.items()} == {"a": True, "b": False, "c": True}
    assert "draws 2 fits" in sections["b"][0].pairs()[0]["notes"][0]


def test_a_damaged_model_becomes_a_note(tmp_path):
    (tmp_path / "optimize/fit").mkdir(parents=True)
    (tmp_path / "optimize/fit/model.pt").write_bytes(b"damaged")
    ((section,),) = supervision.plan_sections([VideoReport("a", META, {"fit": GOOD}, folder=tmp_path)]).values()
    (pair,) = section.pairs()
    assert pair["notes"][0].endswith("model.pt is not a motion model.")
