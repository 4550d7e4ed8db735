"""One module per rule of the workflow. Each has three members:

* ``run(...)`` opens files, calls the library and publishes files. Its arguments have the names of the stage's inputs,
  outputs, options and arguments; see :func:`everypoint.pipeline.jobs.job.arguments_of`.
* ``STAGE`` declares these, with the user's files, weights, device and cost; see ``declaration``. The rules, shards,
  estimates and downloads all follow from it.
* ``VERSION`` is raised when the stage would now write something else. Its results and all later ones are then made
  again, so raise that of an expensive stage only to correct it.

``applications/`` has the stages that apply finished tracks. ``framework/`` declares the stages, finds them, and runs
them in one process. Modules import torch and the like inside ``run``, since planning reads every declaration.
"""
