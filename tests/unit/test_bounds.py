"""``Clip``, ``Model``, ``Dense`` and ``Tracks`` read the same points and frame numbers in the same way."""

import numpy as np
import pandas as pd
import pytest
import torch

import everypoint
from everypoint.errors import InputError
from tests.unit.supervision.long_tracks import made

COUNT, (HEIGHT, WIDTH) = 4, made.SIZE
MASK = np.ones(made.SIZE, bool)
NUMBER_FORMS = [
    float,
    np.uint8,
    np.float32,
    np.array,
    torch.tensor,
    lambda t: torch.tensor(float(t), requires_grad=True),
    lambda t: torch.tensor(t, dtype=torch.bfloat16),
]
ROW_FORMS = [
    lambda rows: rows.tolist(),
    lambda rows: tuple(map(tuple, rows)),
    lambda rows: zip(*rows.T, strict=True),
    lambda rows: rows.astype(">f4"),
    lambda rows: rows[::-1].copy()[::-1],
    lambda rows: torch.tensor(rows, requires_grad=True),
    lambda rows: torch.tensor(rows, dtype=torch.bfloat16),
    lambda rows: list(torch.tensor(rows, requires_grad=True)),
    lambda rows: pd.DataFrame(rows, columns=list("txy")[-rows.shape[1] :]).iloc[:, ::-1],
]
WHOLE_ROW_FORMS = [lambda rows: rows.astype(np.uint8), lambda rows: torch.tensor(rows).int()]


@pytest.fixture(scope="module")
def classes():
    """A clip, a model, its dense tracks of frame 1, and its tracks. The model alone answers in all four."""
    model = everypoint.fit(made.images()[:COUNT], options=made.small("motion-model", 10, features=None), device="cpu")
    return model._clip.unrefined, model, model.dense(1, cell=2), model.track(grid=3, every=1, refine=False)


def point_readers(clip, model, dense, _):
    """Functions from rows (t, x, y) of frame 1 to their positions in frame 3."""
    return [
        lambda rows: clip.track(rows).xy[3],
        lambda rows: model.track(rows, refine=False).xy[3],
        lambda rows: dense.track(rows)[0][3],
    ]


def frame_readers(clip, model, dense, tracks):
    """Functions from a frame number to something that depends on it."""
    return [
        lambda t: clip.track(grid=2, query_frame=t).queries,
        lambda t: clip.dense(t, cell=32).steps,
        lambda t: model.depth(t, cell=32),
        lambda t: model.map([30, 20], 1, t).detach(),
        lambda t: model.canonical([30, 20], t).detach(),
        lambda t: dense.at(t)[0],
        lambda t: tracks.between(t, COUNT - 1).xy,
        lambda t: tracks.starting_at(t).queries,
        lambda t: tracks.plane(frame=t).homographies,
    ]


def message_of(read, given):
    with pytest.raises(InputError) as caught:
        read(given)
    return str(caught.value)


@pytest.mark.slow
def test_points_in_every_form_get_the_same_answer(classes):
    random, (_, model, dense, tracks) = np.random.default_rng(0), classes
    for form in ROW_FORMS + WHOLE_ROW_FORMS:
        xy = 2.0 * random.integers(0, (WIDTH // 2, HEIGHT // 2), (4, 2)) + 1  # centres of the dense cells
        rows = np.insert(xy, 0, 1, axis=1)
        expected = model.track(rows, refine=False).xy[3]
        found = [read(form(rows)) for read in point_readers(*classes)]
        found += [dense.track(form(xy))[0][3], model.map(form(xy), 1, 3, full=True).xy.detach()]
        np.testing.assert_allclose(np.stack(found), [expected] * 5, atol=1 / 32)  # the unit of dense tracks
        assert np.array_equal(tracks.plane(form(xy)).corners, tracks.plane(xy).corners)
        assert tracks.calibrate(form(xy[:2]), torch.tensor(2)).meta == tracks.calibrate(xy[:2], 2).meta


def test_wrong_points_in_every_form_get_the_same_error(classes):
    random = np.random.default_rng(1)
    for column, value in [(0, -1), (0, COUNT), (0, 1.5), (1, WIDTH + 1), (2, -0.5), (2, np.inf)]:
        rows = np.insert(random.integers(2, HEIGHT, (3, 2)).astype(float), 0, 1, axis=1)
        rows[random.integers(3), column] = value
        messages = {message_of(read, form(rows)) for read in point_readers(*classes) for form in ROW_FORMS[:-1]}
        assert len(messages) == 1
        assert "is not in the video" in messages.pop()
    for wrong in ([(1, 0.25, 0.5), (1, 0.75, 0.5)], [(1, 2, 3, 4)], (1, 20, 30), [(1, 2, 3), (1, 2)], [(1j, 2, 3)]):
        assert len({message_of(read, wrong) for read in point_readers(*classes)}) == 1


def test_dense_tracks_refuse_the_points_of_another_frame(classes):
    assert "only frame 1 is tracked" in message_of(classes[2].track, [(1, 20, 30), (2, 60, 40)])


@pytest.mark.slow
def test_frame_numbers_in_every_form_get_the_same_answer(classes):
    clip, _, _, tracks = classes
    random = np.random.default_rng(2)
    for form in NUMBER_FORMS:
        t = int(random.integers(COUNT))
        for read in frame_readers(*classes):
            assert np.array_equal(read(form(t)), read(t))
    assert clip.track(grid=torch.tensor(2), mask={torch.tensor(2): MASK}).queries[:, 0].tolist() == [2, 2]
    assert np.array_equal(tracks.select(torch.tensor([2])).xy, tracks.xy[:, 2:3])


@pytest.mark.parametrize("wrong", [-1, COUNT, 1.5, np.nan, torch.tensor(-2), np.int64(99), True, "last"], ids=repr)
def test_wrong_frame_numbers_get_the_same_error(classes, wrong):
    readers = [*frame_readers(*classes), lambda t: classes[0].propagate(MASK, t)]
    (message,) = {message_of(read, wrong) for read in readers}
    assert message.endswith("its 4 frames in use are 0 to 3.")


@pytest.mark.slow
def test_gradients_reach_points_in_a_list(classes):
    model, point = classes[1], torch.tensor([30.0, 20.0], requires_grad=True)
    (through_list,) = torch.autograd.grad(model.map([[point[0], point[1]]], 1, 3).sum(), point)
    (direct,) = torch.autograd.grad(model.map(point, 1, 3).sum(), point)
    assert torch.equal(through_list, direct)
