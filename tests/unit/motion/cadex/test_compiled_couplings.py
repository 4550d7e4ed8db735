"""The compiled chain against the plain bijection: forward, every gradient, in parts, and with bad values."""

import pytest
import torch

from tests.unit.motion.cadex.made_cadex import bijection, box_points

FRAMES, COUNT = 5, 60


def frames(count: int = COUNT) -> tuple[torch.Tensor, torch.Tensor]:
    generator = torch.Generator().manual_seed(0)
    return tuple(torch.randint(FRAMES, (count,), generator=generator) for _ in range(2))


def gradients(value: torch.Tensor, *inputs: torch.Tensor) -> tuple[torch.Tensor, ...]:
    weight = torch.randn(value.shape, generator=torch.Generator().manual_seed(9), dtype=value.dtype)
    return torch.autograd.grad((value * weight).sum(), inputs)


@pytest.mark.parametrize("wild", [0.3, 1.0])
def test_compiled_loops_agree_with_torch(wild, monkeypatch):
    made, (i, j), found = bijection(FRAMES, wild=wild, blocks=6), (of.repeat(2) for of in frames(500)), []
    points = (box_points(500) * 2).repeat(2, 1).requires_grad_()  # also in both tails, and more than one part
    for devices in (("cpu",), ()):
        monkeypatch.setattr("everypoint.motion.layers.couplings.COMPILED", devices)
        out = made.carry(points, i, j, made.frame_parts())
        found.append((out.detach(), *gradients(out, points, *made.parameters())))
    assert not torch.equal(found[0][1], found[1][1])
    for ours, theirs in zip(*found, strict=True):
        assert (ours - theirs).norm() <= 1e-3 * theirs.norm() + 1e-5  # float32, through 12 couplings


@pytest.mark.slow
def test_gradients_against_finite_differences():
    made = bijection(FRAMES, wild=1.0, blocks=2, plane_resolutions=(3,), plane_channels=2, time_channels=2).double()
    points, (i, j) = (box_points(4) * 0.4).requires_grad_(), frames(4)
    assert torch.autograd.gradcheck(lambda at: made.carry(at, i, j, made.frame_parts()), (points,))


@pytest.mark.slow
def test_what_is_carried_in_parts_does_not_depend_on_them(monkeypatch):
    monkeypatch.setattr("everypoint.motion.layers.couplings.COMPILED", ())
    made, (i, j), found = bijection(FRAMES, wild=1.0), frames(), []
    points = box_points(COUNT)
    for at_once in (8192, 11, 1):
        monkeypatch.setattr("everypoint.motion.cadex.bijection.POINTS_AT_ONCE", at_once)
        out = made.carry(points, i, j, made.frame_parts())
        found.append((out.detach(), *gradients(out, *made.parameters())))
    for other in found[1:]:
        for mine, theirs in zip(found[0], other, strict=True):
            torch.testing.assert_close(mine, theirs, rtol=1e-4, atol=1e-6)


@pytest.mark.parametrize("compiled", [("cpu",), ()])
def test_no_points(compiled, monkeypatch):
    monkeypatch.setattr("everypoint.motion.layers.couplings.COMPILED", compiled)
    made = bijection(FRAMES)
    none = torch.empty(0, 3, dtype=torch.float64, requires_grad=True)
    out = made.carry(none, *(torch.empty(0, dtype=torch.long) for _ in range(2)), made.frame_parts())
    assert out.shape == (0, 3)
    out.sum().backward()


@pytest.mark.parametrize("bad", [float("nan"), float("inf"), -float("inf")])
@pytest.mark.parametrize("compiled", [("cpu",), ()])
def test_a_point_that_is_not_finite_harms_no_other_and_does_not_crash(bad, compiled, monkeypatch):
    monkeypatch.setattr("everypoint.motion.layers.couplings.COMPILED", compiled)
    made, frame = bijection(FRAMES, wild=1.0), torch.tensor([1, 2])
    points = torch.tensor([[bad, 0.1, 0.2], [0.3, 0.1, 0.2]], dtype=torch.float64)
    out = made.carry(points, frame, frame.flip(0), made.frame_parts())
    assert not out[0].isfinite().all()
    assert out[1].isfinite().all()
    out.sum().backward()
