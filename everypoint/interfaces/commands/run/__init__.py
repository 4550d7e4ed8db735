"""The commands that drive the workflow: ``run``, ``demo``, ``config``, ``status`` and ``clean``."""
