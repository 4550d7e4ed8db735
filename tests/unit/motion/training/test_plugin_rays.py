"""A plug-in's loss reads the rays of a step, as the manual's rendering loss does."""

import pytest
import torch

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.extensions.functions import passing
from everypoint.config.load import parse_config
from everypoint.errors import ConfigError, TrainingError
from everypoint.motion.training.video import COLOURS, TrainingVideo
from everypoint.pipeline.stages.chain import tracker_key
from everypoint.plugins import Training
from tests.plugins import page_blocks
from tests.unit.motion.training.made import same_state
from tests.unit.motion.training.test_captured import recorded
from tests.unit.motion.training.test_no_sync import watched
from tests.unit.motion.training.test_plugins import trainer_with


@pytest.fixture(autouse=True)
def _without_compiled_loops(monkeypatch):
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})


def entropy(rays):
    return -(rays.weights * (rays.weights + 1e-6).log()).sum(-1)


@pytest.mark.slow
def test_the_rays_are_those_of_the_built_in_losses():
    seen = []
    made = trainer_with("omnimotion", Training(rays=True)(lambda batch: seen.append(batch) or entropy(batch.rays)))
    matches, places = made.draw(0)
    with torch.no_grad():
        expected = made.model.trace(matches.xy_i, matches.i, matches.j, u=places)
    assert watched(made, range(1))[0] == {}
    ((batch, rays),) = ((batch, batch.rays) for batch in seen)
    torch.testing.assert_close((rays.xy, rays.depths), (batch.xy_i, expected.depths))
    torch.testing.assert_close((rays.canonical, rays.weights), (expected.canonical.float(), expected.weights))
    passed = torch.cat([torch.ones_like(rays.opacities[:, :1]), 1 - rays.opacities[:, :-1]], 1).cumprod(1)
    torch.testing.assert_close(rays.weights, rays.opacities * passed)
    torch.testing.assert_close(rays.rendered, (rays.weights[..., None] * rays.colours).sum(1))
    assert made.plugins._rendered is None


@pytest.mark.slow
@pytest.mark.parametrize(("name", "first"), [("omnimotion", 0), ("omnimotion-fast", 12)])
def test_the_manuals_rendering_loss_falls_where_it_is_trained(name, first):
    (source,) = (block for block in page_blocks("python", "change-omnimotion.md") if "rays=True" in block)
    exec(source, page := {})

    def last_loss(weight):
        made = trainer_with(name, page["sharp"], weight=weight)
        images = (made.images if name == "omnimotion" else made._images).numpy()
        meta = VideoMeta("clip", "", "", 10.0, *images.shape[:3], *images.shape[1:3])
        made.plugins.video = TrainingVideo("clip", meta, {COLOURS: images}, made.device)
        logs = [made.step(step) for step in range(made.options.steps)]
        assert ["loss/mine" in log for log in logs] == [step >= first for step in range(len(logs))]
        return logs[-1]["loss/mine"].item() / weight

    assert last_loss(1e3) < last_loss(1e-6)


@pytest.mark.slow
def test_a_replayed_graph_sees_the_rays_of_its_own_step():
    loss = Training(rays=True)(lambda batch: entropy(batch.rays))
    plain, captured = (trainer_with("omnimotion", loss) for _ in range(2))
    recorded(captured)
    assert all(same_state(captured.step(step), plain.step(step)) for step in range(6))
    assert captured.captured.replayed


@pytest.mark.slow
def test_a_loss_must_declare_the_rays():
    with pytest.raises(TrainingError, match=r"the loss mine.*@Training\(rays=True\)"):
        trainer_with("omnimotion", lambda batch: batch.rays.weights).step(0)


def test_a_model_without_rays_is_refused_while_planning():
    with passing({"mine": Training(rays=True)(lambda batch: batch)}):
        config = parse_config({"overrides": {"cadex": {"optimize": {"extra_losses": {"mine": 1}}}}})
        with pytest.raises(ConfigError, match="mine reads rays, but cadex renders none"):
            tracker_key(config, "cadex")
