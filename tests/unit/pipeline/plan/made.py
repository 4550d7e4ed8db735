"""Results as jobs leave them, without running any."""

from pathlib import Path

from everypoint.base.artifacts.runs.key import KEY_FILE
from everypoint.pipeline.stages.framework.keyed import owner_of


def written(plan, video, stage, file):
    """The path to which the job of a stage writes a file. Its folder exists."""
    (folder := Path(plan.places.folder(plan.step(video, stage)))).mkdir(parents=True, exist_ok=True)
    return folder / file


def finish(plan, video, stage):
    """Give a step a finished result with empty files."""
    step = plan.step(video, stage)
    for name in step.stage.outputs:
        written(plan, video, stage, name).touch()
    key = plan.places.key(step)._replace(owner=owner_of(step), files=dict.fromkeys(step.stage.outputs, ""))
    key.save(written(plan, video, stage, KEY_FILE))
