"""The tracker without a model, whose tracks are averaged with those of a motion model."""

from __future__ import annotations

from pydantic import Field

from everypoint.config.base import Options
from everypoint.config.features import FeatureMethod, Features, ResNet
from everypoint.config.tracking.direct import DirectOptions
from everypoint.config.tracking.long_tracks import ComposedRaftOptions

RESNET_SCALE = 0.75  # that of quick and best


class SecondTrackerOptions(Options):
    """`quick` also follows each query, or `best` if there are direct matches. It has the model's `semantic`."""

    features: Features | None = Field(
        None, description="Its appearance features. Null: those of the model, and ResNet's at the scale of `quick`."
    )
    direct: DirectOptions | None = Field(
        None, description="RAFT's direct matches. Null: by the weights of `long_tracks.raft`, if that is set."
    )

    def inheriting(self, features: FeatureMethod, raft: ComposedRaftOptions | None) -> SecondTrackerOptions:
        """These options, where a model's ``features`` and the weights of its ``raft`` replace what is null."""
        if isinstance(features, ResNet):
            features = features.model_copy(update={"scale": RESNET_SCALE})
        direct = self.direct or (raft and DirectOptions(weights=raft.weights))
        return SecondTrackerOptions(features=self.features or features, direct=direct)
