"""How a model is computed.

The methods are plain torch, with some functions marked as operations (:mod:`everypoint.motion.layers.operations`).

``choice``   is the only place that chooses a back end.
``base``     runs the operations as they are written, on any device.
``cpu``      carries points through all couplings in compiled loops, and multiplies by oneDNN.
``cuda``     compiles the operations (``compiling``), and gives the hidden layers 16 bits (``kernels``).
``check``    compares that with the plain step at the start of a fit.

On CUDA, the step is then recorded as a graph (:mod:`everypoint.motion.training.cuda_graph`).
"""
