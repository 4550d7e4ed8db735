"""``everypoint check``: whether this machine, or each partition of a cluster, can run the workflow.

``cli`` is the command, and ``findings`` its output. ``machine`` looks at torch, the driver and the weights. ``gpu``
runs the ``networks`` and the ``training`` steps on a rendered ``scene``. ``cluster`` repeats all that in SLURM jobs.
"""
