"""Which class a preset builds, and that the classes of one method exchange their weights."""

import pytest
import torch

from everypoint.config.presets import load_preset
from everypoint.motion.cadex.method import CadexBijection, CadexModel
from everypoint.motion.omnimotion.method import CanonicalField, NvpBijection, OmniMotionModel
from everypoint.motion.restoring import load_weights, restored_model, weight_shapes
from tests.unit.motion.omnimotion.made_rays import SIZE, omnimotion, points
from tests.unit.motion.training.test_no_sync import trainer_of


@pytest.mark.slow
def test_the_published_presets_train_the_classes_of_their_papers():
    rays, planes = trainer_of("omnimotion").model, trainer_of("cadex").model
    assert list(map(type, (rays, rays.bijection, rays.field))) == [OmniMotionModel, NvpBijection, CanonicalField]
    assert list(map(type, (planes, planes.bijection))) == [CadexModel, CadexBijection]
    for name in ("omnimotion", "cadex", "cadex-nomatch"):
        assert load_preset(name).model.model_class(on_tracks=False).endswith(".method:MODEL")


def test_a_variant_with_frozen_codes_and_the_published_model_start_from_each_other():
    plain, variant = omnimotion(seed=1), omnimotion(seed=2, nvp={"freeze_code": 0.5})
    assert weight_shapes(plain) == weight_shapes(variant)
    expected = plain.transport(*points(9, 5)).xy
    load_weights(variant, plain.state_dict())
    variant.bijection.freeze()
    back = restored_model(plain.options, 5, SIZE, 3, variant.state_dict())
    assert type(back) is OmniMotionModel
    assert all(torch.equal(model.transport(*points(9, 5)).xy, expected) for model in (variant, back))
