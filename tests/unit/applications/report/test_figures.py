"""The figures of an experiment: their numbers against hand-computed ones, and what their pixels show."""

import base64
from dataclasses import replace

import matplotlib
import numpy as np
import pytest
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.colors import to_rgb

from everypoint.applications.report import plots, seed_curves
from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.applications.report.experiment import Experiment, compare
from everypoint.applications.report.experiment_files import file_names
from everypoint.applications.report.experiment_tables import as_csv, as_latex
from everypoint.applications.report.figures import trails
from everypoint.applications.report.figures.canonical import PAPER, views_of
from everypoint.applications.report.figures.catalogue import FigureName, chart_names, picture_names
from everypoint.applications.report.figures.style import COLOURS, RC, Style
from everypoint.applications.report.figures.writing import draw, write_figures
from everypoint.applications.report.html import write_report
from everypoint.applications.report.software import software_used
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import save_tracks
from everypoint.base.artifacts.surfaces import Surfaces, save_surfaces
from everypoint.config.sections import ReportOptions
from tests.unit.applications.report.made import meta, metrics, panned, tracks_of

SIZE = 96, 128
CHARTS = chart_names(["strided"], fits=True, scores_fits=True, filters=False)


def log(*scores, window=None):
    """A row every 10 steps and 2 seconds."""
    rows = [{"step": 10 * k, "seconds": 2.0 * k, "average_jaccard": aj} for k, aj in enumerate(scores, 1)]
    return [row | {"error": 1 / row["average_jaccard"], "window": window} for row in rows]


def fitted(name, **logs):
    return VideoReport(name, results={run: PresetReport(train_rows=rows) for run, rows in logs.items()})


def scored(name, runs, value=0.5):
    by_time = {"by_time": {"strided": {"average_pts_within_thresh": [0.9, 0.8, 0.6]}}}
    result = PresetReport(metrics(value) | by_time, train_rows=log(0.2, 0.4, value), seconds=5.0)
    return VideoReport(name, meta(name), dict.fromkeys(runs, result))


def drawn(name, videos, experiment):
    """A figure after its layout, and its pixels."""
    with matplotlib.rc_context(matplotlib.rcParamsDefault | RC):
        figure = draw(name, videos, compare(videos, experiment), Style(experiment))
        figure.set_dpi(300)
        canvas = FigureCanvasAgg(figure)
        canvas.draw()
    return figure, np.asarray(canvas.buffer_rgba())[..., :3] / 255


def test_convergence_averages_videos_then_seeds_and_an_ended_fit_keeps_its_score():
    videos = [fitted("one", a=log(0.2, 0.4), b=log(0.4, 0.6)), fitted("two", a=log(0.4), b=log(0.6, 0.8))]
    videos.append(fitted("without scores of b", a=log(0.9, 0.9), b=[{"step": 10, "seconds": 1.0}]))
    runs = {"tracker": ["absent"], "model": ["a", "b"]}
    (line,) = seed_curves.convergence(videos, runs)
    assert (line.name, line.slot, line.x) == ("model", 1, [10, 20])
    assert line.y == pytest.approx([40, 55])  # the seeds have 30, 40 and 50, 70
    assert line.spread == pytest.approx(np.array([20, 30]) / np.sqrt(2))
    assert seed_curves.convergence(videos, runs, in_seconds=True)[0].x == pytest.approx([2, 3.5])


def test_temporal_windows_average_their_scores_and_add_their_seconds():
    video = fitted("long", a=log(0.2, 0.4, window=0) + log(0.4, 0.8, window=1))
    (line,) = seed_curves.convergence([video], {"a": ["a"]}, in_seconds=True)
    assert (line.x, line.y, line.spread) == ([4, 8], pytest.approx([30, 60]), ())


@pytest.mark.slow
@pytest.mark.parametrize("name", [FigureName("thresholds", "strided"), FigureName("convergence", "steps")])
def test_three_equal_curves_all_remain_visible(name):
    figure, pixels = drawn(name, [scored("clip", "abc")], Experiment({run: [run] for run in "abc"}, "a"))
    left, bottom, right, top = figure.axes[0].bbox.extents.astype(int)
    panel = pixels[::-1][bottom:top, left:right]
    counts = [(np.abs(panel - to_rgb(colour)).max(-1) < 0.05).sum() for colour in COLOURS[:3]]
    assert min(counts) > 0.1 * sum(counts)


@pytest.mark.slow
def test_the_axis_of_the_scores_spans_their_differences_and_names_are_displayed():
    video = VideoReport("clip", results={"a": PresetReport(metrics(0.601)), "b": PresetReport(metrics(0.605))})
    experiment = Experiment({"a": ["a"], "b": ["b"]}, "a", display_names={"a": "Ours ($x_1$)"})
    axes = drawn(FigureName("scores", "strided"), [video], experiment)[0].axes[0]
    assert 60 < axes.get_xlim()[0] < 60.1 < 60.5 < axes.get_xlim()[1] < 60.6
    assert [label.get_text() for label in axes.get_yticklabels()] == ["Ours ($x_1$)", "b"]
    assert as_latex(compare([video], experiment)).count(r"Ours (\$x\_1\$)") == 2  # its row, and the caption
    assert "Ours" not in as_csv(compare([video], experiment))


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "videos"), [("videos", 30), ("videos", 200), ("scores", 1), ("time", 1)])
def test_many_methods_and_long_names_fit_a_column(kind, videos):
    runs = {f"a-variant-with-a-rather-long-name-{k}": [f"run{k}"] for k in range(9)}
    names = [run for own in runs.values() for run in own]
    found = [scored(f"{'long-' * 12}{k}", names, 0.3 + k / 400) for k in range(videos)]
    figure, _ = drawn(FigureName(kind, "strided"), found, Experiment(runs, next(iter(runs))))
    box = figure.get_tightbbox()
    assert 0 <= box.x0 < box.x1 <= 3.3
    assert 0 <= box.y0 < box.y1 <= figure.get_figheight() < 8
    assert sum(axes.get_position().width for axes in figure.axes) > 0.35


@pytest.mark.slow
def test_each_chart_has_a_table_of_its_numbers(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.applications.report.figures.writing.FORMATS", ())  # drawing takes seconds
    values = {"a": 0.5, "b0": 0.6, "b1": 0.8}
    results = {run: scored("", [run], value).results[run] for run, value in values.items()}
    results["a"] = replace(results["a"], filter_stats={"by_gap": {"4": {"cycle_rejected": 0.25}}})
    videos, names = [VideoReport("=clip", meta(), results)], [*CHARTS, FigureName("filter")]
    experiment = Experiment({"a": ["a"], "b": ["b0", "b1"]}, "a", figures=names)
    write_figures(tmp_path, videos, compare(videos, experiment), experiment)
    lines = {name.stem: (tmp_path / f"{name.stem}.csv").read_text("utf-8").splitlines() for name in names}
    spread = "14.14213562"  # of 60 and 80
    assert lines["convergence-steps"][0] == 'method,training steps,"AJ (%), strided",standard deviation over seeds'
    assert lines["convergence-steps"][1:4] == ["a,10,20,", "a,20,40,", "a,30,50,"]
    assert {stem: table[-1] for stem, table in lines.items() if stem != "thresholds-strided"} == {
        "scores-strided": f"b,70,{spread},",
        "runtime-strided": f"b,70,{spread},5",
        "videos-strided": "'=clip,b,70,20",
        "time-strided": "b,4,60,0,0",
        "convergence-steps": f"b,30,70,{spread}",
        "convergence-seconds": f"b,6,70,{spread}",
        "training": "'=clip,b,30,1.458333333,0.2946278255",
        "filter": "Cycle check,a,4,25,",
    }
    assert lines["thresholds-strided"][0].endswith("difference from the baseline")


@pytest.fixture
def pictured(tmp_path):
    """A pan with two annotated points, each queried twice, and a grid of two. The second one is occluded at first."""
    points = np.array([[20.0, 30], [60, 50]]) + np.arange(6)[:, None, None] * [2, 0]
    occluded = np.zeros((2, 6), bool)
    occluded[1, :2] = True
    atomic.save_npz(tmp_path / "annotations.npz", points=points.swapaxes(0, 1) / SIZE[::-1], occluded=occluded)
    columns, frames = [1, 0, 0, 1, 0, 1], [5, 5, 0, 2, 0, 0]
    tracks = replace(
        tracks_of(points[:, columns] + 3, SIZE),
        queries=np.column_stack([frames, points[frames, columns]]).astype(np.float32),
        query_ids=np.array(["strided-1-5", "strided-0-5", "strided-0-0", "strided-1-2", "grid-0", "grid-1"]),
    )
    save_tracks(tmp_path / "tracks.npz", tracks)
    atomic.save_npy(tmp_path / "frames.npy", panned(6, SIZE, (2, 0)))
    cloud, nearness = np.random.default_rng(0).random((3, 12, 16, 3)), np.zeros((3, 12, 16), np.uint8)
    save_surfaces(tmp_path / "surfaces.npz", Surfaces(np.array([0, 2, 5]), nearness, np.arange(3), cloud, nearness))
    result = PresetReport(metrics(), tracks=tmp_path / "tracks.npz", surfaces=tmp_path / "surfaces.npz")
    files = {"frames": tmp_path / "frames.npy", "annotations": tmp_path / "annotations.npz"}
    return VideoReport("clip", meta(), {"a": result}, **files), tracks, points


def test_the_truth_has_each_annotated_point_once_under_its_earliest_query(pictured):
    video, tracks, points = pictured
    truth = trails.truth_of(tracks, video.annotations)
    assert truth.query_ids.tolist() == ["strided-0-0", "strided-1-2"]
    assert truth.xy == pytest.approx(points)
    assert truth.visible.sum(0).tolist() == [6, 4]


@pytest.mark.slow
def test_a_strip_shows_the_truth_above_each_method_without_the_cameras_motion(pictured):
    video, _, points = pictured
    figure, _ = drawn(FigureName("trails", "clip"), [video], Experiment({"a": ["a"]}, "a", strip_frames=2))
    assert [text.get_text() for text in figure.texts] == ["Ground truth", "a"]
    for axes, offset in ((figure.axes[1], 0), (figure.axes[3], 3)):
        lines, discs = axes.collections[:2]
        assert np.array(discs.get_offsets()) == pytest.approx(points[5] + offset)
        assert np.ptp(lines.get_segments()[0], axis=0).max() < 0.5  # the point moves 10 px with its background


def test_the_canonical_space_shows_near_and_far_surfaces_apart():
    y, x = np.mgrid[:24, :32]
    is_near = (abs(x - 16) < 6) & (abs(y - 12) < 6)
    colours = np.where(is_near[..., None], (200, 0, 0), (0, 0, 200)).astype(np.uint8)
    points = np.stack([x, y, ~is_near], -1).astype(float)
    views = views_of(points[None], 255 * is_near[None].astype(np.uint8), colours[None], 0.75)
    far, near, above = views.values()
    assert {tuple(colour) for colour in far.reshape(-1, 3)} == {(0, 0, 200), (PAPER,) * 3}
    assert {tuple(colour) for colour in near.reshape(-1, 3)} == {(200, 0, 0), (PAPER,) * 3}
    assert tuple(near[15, 20]) == (200, 0, 0)
    assert above[-1, 20, 0] > above[-1, 20, 2]  # near is red, and at the bottom
    assert above[0, 20, 0] < above[0, 20, 2]


@pytest.mark.slow
def test_every_declared_figure_is_written_and_the_page_shows_these_files(pictured, tmp_path):
    names = [*CHARTS, *picture_names("clip", grid_beside_truth=True, fits=True), FigureName("trails", "failed")]
    experiment = Experiment({"a": ["a"]}, "a", name="main", figures=names)
    page, folder = tmp_path / "report.html", tmp_path / "report/experiments/main"

    def files_after(experiment):
        write_report(page, tmp_path / "metrics.csv", [pictured[0]], ReportOptions(), software_used({}), experiment)
        return {path.relative_to(folder).as_posix() for path in folder.rglob("*.*")}

    assert files_after(experiment) == set(file_names(experiment))
    images = {name: (folder / f"{name.stem}.svg").read_bytes() for name in names}
    assert all(base64.b64encode(image) in page.read_bytes() for image in images.values())
    without_data = {name.kind for name, image in images.items() if b'id="axes_1"' not in image}
    assert without_data == {"runtime", "time", "convergence", "training", "trails"}
    assert b"optimize.score_every" in images[FigureName("convergence", "steps")]
    assert b"Ground truth" in images[FigureName("trails", "clip")]


@pytest.mark.slow
def test_errors_against_different_correspondences_share_no_axis():
    video = fitted("clip", a=log(0.2, 0.4), b=log(0.3, 0.5), c=log(20, 40))
    experiment = Experiment({run: [run] for run in "abc"}, "a", supervision={"a": "raft", "b": "raft", "c": "file"})
    figure, _ = drawn(FigureName("training"), [video], experiment)
    assert [(axes.get_title(), len(axes.lines)) for axes in figure.axes] == [("clip, set 1", 2), ("clip, set 2", 1)]


def test_a_check_of_the_filter_is_drawn_only_where_it_ran():
    of_flows = {"1": {"cycle_rejected": 0.1, "kept": 0.9}, "4": {"cycle_rejected": 0.2, "appearance_vetoed": 0.0}}
    by_gap = {"flows": of_flows, "file": {"1": {"kept": 1.0}}}
    video = VideoReport("clip", results={run: PresetReport(filter_stats={"by_gap": of}) for run, of in by_gap.items()})
    found = plots.rejected_by_gap([video], {run: [run] for run in by_gap}, {"flows": 0, "file": 1})
    lines = {check: [(line.name, line.x, line.y) for line in series] for check, series in found.items()}
    assert lines == {"Cycle check": [("flows", [1, 4], [10, 20])], "Appearance check": [("flows", [4], [0])]}
    assert plots.rejected_by_gap([video], {"file": ["file"]}, {"file": 0}) == {}
