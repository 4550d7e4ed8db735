# The user's workflow, for a dry run that writes down what its jobs request. See survey.py.

from everypoint.interfaces.commands.check.survey import save_survey
from everypoint.pipeline.plan.files import workflow_folder


include: workflow_folder() / "Snakefile"


workflow.default_target = "all"  # that of an included file does not count
save_survey(workflow, needs)
