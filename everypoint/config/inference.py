"""The options by which a fitted model tracks. Its file stores them, so it tracks alike wherever it is opened.

They are no parameter of the model's job, so changing ``refine`` fits nothing again.
"""

from typing import Any

from everypoint.config.trackers import ModelPreset

# Options of the training, which a model's file does not contain.
TRAINING = frozenset({"tracker", "flow", "features", "depth", "long_tracks", "matches", "sparse", "model"})


def inference_options(preset: ModelPreset) -> dict[str, Any]:
    """Those options of a preset that change the tracks of a finished model, as plain values."""
    options = {name: value for name, value in preset.depends().items() if name not in TRAINING}
    return options | {"windows": {"align": preset.windows.align}, "optimize": {"matmul": preset.optimize.matmul}}
