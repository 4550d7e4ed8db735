"""``load_matches`` gives the rows of a pair, and the reasons for which the filter has rejected the other pixels."""

import shutil

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.matches import MatchRows, save_matches
from everypoint.base.artifacts.runs.key import KEY_FILE, load_key
from everypoint.base.artifacts.runs.plan_record import PlannedJob, PlanRecord
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.presets import load_preset
from everypoint.correspondences.filter.rows import table_of
from everypoint.errors import EverypointError
from everypoint.geometry import inside_index
from everypoint.pipeline.stages import matches as matches_stage
from tests.unit.applications.inspection import made
from tests.unit.applications.inspection.made import DIGESTS, FRAMES, SIZE, folder_of

PER_PAIR, MASKED_ROWS = 500, 2
SPARSE = np.float32([[10, 56], [75, 8]])  # in frame 0; the second ends on other features in frame 3


def add_depth_and_sparse(video):
    depth, mask = folder_of(video, "depth") / "depth.npy", np.ones((FRAMES, *SIZE), bool)
    mask[:, :MASKED_ROWS] = False
    atomic.save_npy(depth, mask.astype(np.float16))
    atomic.save_npy(mask_path := depth.with_name("depth.mask.npy"), mask)
    atomic.write_json(depth.with_suffix(".json"), {"sha256": sha256_of(depth), "mask_sha256": sha256_of(mask_path)})
    made.finish(depth.parent)
    start = SPARSE + 0.25  # unlike any row of the flows
    end = start + 3 * np.array(made.world.BACKGROUND[4:])
    rows = MatchRows(np.int32([0, 0]), np.int32([3, 3]), start, end, np.ones(2), np.zeros(2, np.uint8))
    save_matches(sparse := folder_of(video, "sparse") / "matches.npz", table_of(rows, SIZE, FRAMES, 10, 0))
    made.finish(sparse.parent)
    return depth, sparse


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    video = made.video_with_flows(tmp_path_factory.mktemp("results"))
    depth, sparse = add_depth_and_sparse(video)
    changes = {"matches": {"per_pair": PER_PAIR, "count_maps": "until-mining"}, "sparse": {"xfeat": {}}}
    matches_stage.run(
        frames=video / "frames/frames.npy",
        options=load_preset("omnimotion", {"omnimotion": changes}),
        output=folder_of(video, "matches") / "matches.npz",
        device="cpu",
        threads=1,
        features=folder_of(video, "features") / "features.npy",
        flow=[folder_of(video, "flow") / "1of1"],
        depth=depth,
        sparse=[sparse],
    )
    made.finish(folder_of(video, "matches"), flow="flow", features="features", depth="depth", sparse="sparse")
    made.save_still_model(video, "omnimotion", matches="matches")
    return video


@pytest.fixture
def copy(video, tmp_path):
    return shutil.copytree(video, tmp_path / "results" / "clip")


def test_a_pair_has_the_true_motion_in_pixels_of_the_original(video):
    pair = everypoint.load_matches(video).pair(1, 2)
    flow, visible = made.true_flow(1, 2)
    x, y = made.in_working_pixels(pair.xy_i).T.astype(int)
    assert len(x) == PER_PAIR
    assert np.array_equal(made.in_working_pixels(pair.xy_i), made.PIXELS[y, x])
    assert np.array_equal(pair.xy_j - pair.xy_i, made.SCALE * flow[y, x])
    assert pair.occluded.any()
    assert not visible[y, x][pair.occluded].any()


def test_each_pixel_has_the_reason_that_the_scene_gives_it(video):
    matches = everypoint.load_matches(video, "omnimotion")
    short, unlike, long = (matches.outcomes(0, j).pixels for j in (1, 3, 4))
    flow, visible = made.true_flow(0, 4)
    leaves = ~inside_index(made.PIXELS + flow, *SIZE)
    assert np.array_equal(long == "leaves", leaves)
    # Row 16 meets the square's edge at half a pixel, where the mixed flow back lets some chains pass.
    assert np.array_equal((long == "cycle")[17:], (~visible & ~leaves)[17:])
    assert (long[made.WRONG_FLOW] == "chained").all()
    assert (long[17:] == "chained").sum() == long[made.WRONG_FLOW].size
    assert np.array_equal(long == "depth", visible & (made.PIXELS[..., 1] < MASKED_ROWS))
    assert (short[20:42, 40:44] == "occluded").all()  # the background that the square covers
    assert (unlike[4:13, 70:88] == "appearance").all()
    assert (unlike[16:] != "appearance").all()


@pytest.mark.slow
def test_the_counts_are_those_that_the_stage_has_recorded(video):
    matches = everypoint.load_matches(video)
    for recorded in atomic.read_json(folder_of(video, "matches") / "filter.json")["pairs"][::3]:
        found = matches.outcomes(recorded["i"], recorded["j"])
        assert np.isin(found.pixels, ["kept", "chained"]).sum() == recorded["cycle"]
        assert (found.pixels == "occluded").sum() == recorded["occluded"]
        assert found.thinned == recorded["cycle"] + recorded["occluded"] - PER_PAIR


def test_a_sparse_match_is_kept_or_fails_the_appearance_check(video):
    found = everypoint.load_matches(video).outcomes(0, 3)
    for point, outcome in zip(SPARSE + 0.25, ["sparse", "appearance"], strict=True):
        assert made.in_working_pixels(found.xy[found.outcome == outcome]).tolist() == [point.tolist()]


def test_inputs_are_also_found_in_the_store(video, copy):
    store = Store.of(copy.parent)
    for stage in ("matches", "features", "depth", "sparse"):
        shutil.move(folder_of(copy, stage), store.entry(stage, DIGESTS[stage]))
    shutil.move(folder_of(copy, "flow") / "1of1", store.entry("flow", f"{DIGESTS['flow']}-1of1"))
    expected, found = (everypoint.load_matches(folder).outcomes(0, 4) for folder in (video, copy))
    assert np.array_equal(found.pixels, expected.pixels)


@pytest.mark.parametrize(("stage", "what"), [("flow", "the flows are"), ("features", "the features are")])
def test_without_an_input_the_rows_remain_and_a_note_names_it(copy, stage, what):
    shutil.rmtree(copy / stage)
    found = everypoint.load_matches(copy).outcomes(0, 1)
    assert (found.pixels, len(found.xy)) == (None, PER_PAIR)
    assert found.notes == (f"Rejected flows cannot be shown: {what} neither in the results nor in their store.",)


def test_half_of_the_flows_count_as_missing(copy):
    (folder_of(copy, "flow") / "1of1").rename(folder_of(copy, "flow") / "1of2")
    assert "the flows are neither" in everypoint.load_matches(copy).outcomes(0, 1).notes[0]


def test_the_matches_open_before_the_fit_has_begun(copy):
    shutil.rmtree(copy / "optimize")
    job = PlannedJob(DIGESTS["matches"], f"matches/method-{DIGESTS['matches']}", "", ["matches.npz"])
    PlanRecord({"clip": {"mine": {"matches.method": job}}}).save(copy.parent)
    assert (everypoint.load_matches(copy, "mine").outcomes(0, 4).pixels == "chained").any()


def test_the_first_run_shows_its_frames_and_model_before_it_has_published_them(video, copy):
    jobs = {"matches.method": PlannedJob(DIGESTS["matches"], f"matches/method-{DIGESTS['matches']}", "", [])}
    made.finish(copy / "frames")
    for name, shown in {"frames": "frames", "optimize.omnimotion": "optimize/omnimotion"}.items():
        (copy / shown).rename(moved := copy / "moved")
        (copy / shown).mkdir()
        jobs[name] = PlannedJob(load_key(moved / KEY_FILE).digest, f"{shown}/.key", shown, [])
        moved.rename(copy / jobs[name].folder)
    PlanRecord({"clip": {"omnimotion": jobs}}).save(copy.parent)
    assert everypoint.load_matches(copy).picture(0, 4) == everypoint.load_matches(video).picture(0, 4)


def test_a_file_has_original_pixels_only_inside_its_results(video, tmp_path):
    inside = folder_of(video, "matches") / "matches.npz"
    outside = everypoint.load_matches(shutil.copy(inside, tmp_path))
    assert np.array_equal(everypoint.load_matches(inside).pair(0, 1).xy_i, made.SCALE * outside.pair(0, 1).xy_i)
    assert "no key beside the table" in outside.outcomes(0, 1).notes[0]
    assert outside.picture(0, 1).mode == "RGB"


def test_mistakes_are_explained(copy):
    def refused(text, call, *arguments):
        with pytest.raises(EverypointError, match=text):
            call(*arguments)

    matches = everypoint.load_matches(copy)
    refused("has frames 0 to 4", matches.pair, 0, 5)
    refused("has no frame -1", matches.outcomes, -1, 2)
    refused("two different frames", matches.picture, 2, 2)
    refused("whole numbers", matches.pair, 0.5, 2)
    refused("not one video's folder", everypoint.load_matches, copy.parent)
    refused("no fit of 'quick'; pass one of these presets: omnimotion", everypoint.load_matches, copy, "quick")
    shutil.copytree(copy / "optimize/omnimotion", copy / "optimize/other")
    refused("several fits", everypoint.load_matches, copy)
    (copy / "optimize/other" / KEY_FILE).unlink()
    refused("no key beside it", everypoint.load_matches, copy, "other")
    shutil.rmtree(copy / "matches")
    refused("the table of matches is neither", everypoint.load_matches, copy, "omnimotion")
