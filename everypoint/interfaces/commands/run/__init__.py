"""The commands that drive the workflow: ``run``, ``demo``, ``config`` and ``clean``."""
