"""A process of a shard loads each network once, and no other process holds on to one."""

import pytest

from everypoint.base.networks.reuse import keeping_networks
from everypoint.config.features import ResNet
from everypoint.correspondences.features.resnet import ThreeStages


@pytest.mark.slow
def test_networks_are_shared_only_within_the_context_and_only_if_they_are_equal():
    options = ResNet()
    with keeping_networks():
        first = options.open().trunk
        assert options.open().trunk is first
        assert ThreeStages(options).trunk is not first
    assert options.open().trunk is not first
