"""``optimize.subject_share``: the samplers of all models favour the subject, also while they mine hard matches."""

import logging

import cv2
import numpy as np
import pytest
import torch

import everypoint
from everypoint.config.presets import load_preset
from everypoint.correspondences.filter.reservoir import MAX_SUBJECT_FACTOR
from everypoint.motion.fit import prepare
from everypoint.motion.training.batches import RowDraws
from everypoint.supervision.subject import Subject
from tests.unit.motion.training import test_no_sync
from tests.unit.motion.training.made import SIZE, camera_matches, same_state, with_long_range
from tests.unit.supervision.long_tracks import made as of_tracks

FRAMES, STEPS, SHARE = 6, 10, 0.6
STRIPE = Subject(np.broadcast_to(np.arange(8) == 3, (FRAMES, 1, 8)))  # an eighth of each frame
SMALL = {
    "blocks": 2,
    "plane_resolutions": [4],
    "side": 9,
    "nvp": {"blocks": 2, "hidden": 8, "code_features": 8, "affine": "none"},
    "field": {"hidden": 8, "layers": 2, "samples": 4},
    "sampler": {"pairs": 4, "points": 128, "long_points": 512, "batch": 512, "refresh": 1},
}
CASES = {
    "omnimotion": ("omnimotion", {}),
    "count maps, then error maps": (
        "omnimotion",
        {"matches": {"count_maps": "until-mining"}, "model": {"sampler": {"mining": "error-maps", "maps_every": 5}}},
    ),
    "omnimotion-depth": ("omnimotion-depth", {}),
    "cadex": ("cadex", {}),
    "motion-model": ("motion-model", {}),
    "cadex-fast": ("cadex-fast", {}),
    "mining on tracks": ("omnimotion-fast", {"model": {"sampler": {"mining": "accumulated", "points": 32}}}),
}


def trainer(case, share=SHARE):
    name, changes = CASES[case]
    preset = load_preset(
        name, {"all": {"model": SMALL, "optimize": {"steps": STEPS, "subject_share": share}}, name: changes}
    )
    if preset.long_tracks:
        data, images = of_tracks.exact_tracks(frames=FRAMES, count=400), of_tracks.images(frames=FRAMES)
    else:
        data, images = with_long_range(camera_matches(FRAMES)), np.zeros((FRAMES, *SIZE, 3), np.uint8)
    return prepare(data, preset, "cpu", 0, images, subject=STRIPE)


def share_of(made, sampler, batch):
    """Of the rows that a batch has drawn, whichever way round it uses them."""
    rows = sampler.gather(batch.rows)
    return STRIPE.contains(rows.i.numpy(), rows.xy_i.numpy(), made.model.frame_size).mean()


def test_rows_are_drawn_by_their_weights_times_one_factor_per_group():
    weights = torch.tensor([[100, 300, 1200, 2400], [500, 500, 200, 0], [0, 0, 100, 300], [10, 0, 9000, 1000]])
    on_subject = torch.tensor([True, True, False, False] * 4)
    draws = RowDraws(torch.arange(0, 17, 4), on_subject, 0.5).weighted(weights.ravel())
    evenly = (torch.arange(10_000, dtype=torch.float64).expand(4, -1) + 0.5) / 10_000
    drawn = draws.rows(torch.arange(4), evenly).ravel().bincount(minlength=16).view(4, 4) / 10_000
    factors = [9, 1, 1, MAX_SUBJECT_FACTOR]  # too little, enough, none, and far too little
    expected = weights * torch.tensor([[factor, factor, 1, 1] for factor in factors])
    assert drawn.numpy() == pytest.approx((expected / expected.sum(1, keepdim=True)).numpy(), abs=2e-4)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_the_subject_has_its_share_of_the_batches_before_and_during_hard_mining(case, monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})  # as on CUDA
    made, shares = trainer(case), []
    for step in range(STEPS):
        assert test_no_sync.watched(made, range(step, step + 1))[0] == {}
        shares.append(share_of(made, made.sampler, made.last_matches))
    for some in (shares[:2], shares[-3:]):  # 1,000 draws or more, so 0.05 is three standard deviations
        assert np.mean(some) == pytest.approx(SHARE, abs=0.05)
    plain = trainer(case, 0)
    assert share_of(plain, plain.sampler, plain.sampler.draw(0)) < 0.2
    if case == "cadex":
        assert share_of(made, made.sampler.long, made.sampler.draw_long(0)) == pytest.approx(SHARE, abs=0.07)


def test_hard_mining_keeps_its_proportions_on_the_subject_and_resumes_with_them():
    made, resumed = trainer("omnimotion"), trainer("omnimotion")
    sampler = made.sampler
    rows = torch.arange(len(sampler.xy_i))
    sampler.note_sweep(rows, torch.where(rows % 2 == 0, 9.0, 0.0))
    resumed.sampler.load_state(sampler.state())
    batches = [sampler.draw(step) for step in range(5, STEPS)]
    drawn = sampler.gather(torch.cat([batch.rows for batch in batches]))
    on_subject = STRIPE.contains(drawn.i.numpy(), drawn.xy_i.numpy(), SIZE)
    assert (drawn.rows[on_subject] % 2 == 0).double().mean() == pytest.approx(0.74, abs=0.05)  # half are mined
    assert same_state(resumed.sampler.draw(5), batches[0])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cadex-fast", "cadex-nomatch"])
def test_the_masks_beside_a_video_are_its_subject_and_the_log_gives_its_shares(name, tmp_path, caplog):
    mask = np.zeros(of_tracks.SIZE, np.uint8)
    mask[:, 72:84] = 255  # an eighth, where nothing moves against the camera
    for t, image in enumerate(of_tracks.images(frames=4)):
        for folder, picture in (("color", image), ("mask", mask)):
            (tmp_path / "clip" / folder).mkdir(parents=True, exist_ok=True)
            cv2.imwrite(str(tmp_path / "clip" / folder / f"{t:05}.png"), picture)
    options = {"flow": {"kind": "dis", "gaps": 2}, "features": None, "depth": None, "matches": {"per_pair": 500}}
    options |= {"model": {"blocks": 2, "plane_resolutions": [4], "sampler": {"pairs": 8, "points": 128}}}
    options |= {"optimize": {"steps": 4, "log_every": 1, "subject_share": SHARE, "tensorboard": False}}
    with caplog.at_level(logging.INFO, "everypoint"):
        everypoint.fit(tmp_path / "clip", name, "cpu", options=options)
    line = [record.getMessage() for record in caplog.records if record.name.endswith("subject_log")][-1]
    pixels, matches, batches = (float(words.split()[-1]) for words in line.split(" %")[:3])
    assert line.startswith("the marked subject has")
    assert pixels == 12.5
    assert matches == pytest.approx(60, abs=1) if name == "cadex-nomatch" else matches < 20
    assert batches == pytest.approx(60, abs=8)  # some swapped matches start beside the stripe
