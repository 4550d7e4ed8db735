"""How a training step is computed.

The methods are plain torch, with some functions marked as operations (:mod:`everypoint.motion.layers.operations`).

``choice``   is the only place that chooses a back end.
``base``     runs the operations as they are written, on any device.
``cuda``     compiles them (``compiling``), and gives the hidden layers 16 bits (``half``).
``check``    compares the two at the start of a fit.

On CUDA, the step of either back end is then recorded as a graph (:mod:`everypoint.motion.training.cuda_graph`).
"""
