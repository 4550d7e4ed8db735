"""Calls of single stages, and the steps of a preset, without a plan."""

from pathlib import Path

from everypoint.config.base import Options, type_arguments
from everypoint.config.user import Config
from everypoint.config.variants import Run
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.video import Video


def call(module, **arguments):
    """Run a stage. Paths may be texts and options plain values, and ``meta`` lies beside the ``frames``."""
    stage = module.STAGE
    if "meta" in stage.types and "frames" in arguments:
        arguments.setdefault("meta", Path(arguments["frames"]).with_name("video.json"))
    for name, value in arguments.items():
        if isinstance(value, str) and name in ("output", *stage.input_names):
            arguments[name] = Path(value)
        elif isinstance(value, dict):
            types = (stage.types[name], *type_arguments(stage.types[name]))
            kind = next(of for of in types if isinstance(of, type) and issubclass(of, Options))
            arguments[name] = kind.model_validate(value)
    stage.run(**arguments)


def steps_of(name, preset):
    """The steps that a preset has of its own, up to its tracks."""
    tracks = Chain(Video(Config.model_validate({}), "", None), {name: Run(name, preset)}).tracks(name)
    return list({step.identity: step for step in tracks.with_inputs() if step.name}.values())
