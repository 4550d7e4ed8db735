"""The stages, one module each, and ``chain``, which connects them. A stage's module has three members:

* ``run(...)`` is a typed function of its options and its named files. Its key is derived from these arguments, and
  its command line from their names and types. It gets nothing else of the configuration or of the user's folder.
* ``STAGE`` names its outputs, and tells what it costs; see ``framework/declaration.py``.
* ``VERSION`` is raised when the stage would now write something else. Its results and all later ones are then made
  again, so raise that of an expensive stage only to correct it.

``applications/`` has the stages that apply finished tracks. Modules import torch and the like inside ``run``, since
planning reads every declaration.
"""
