"""Optional packages that are in no index. Each has a file in ``envs/`` that installs it."""

from typing import NamedTuple


class Package(NamedTuple):
    """Its name for people, its name for Python, and the command that installs it."""

    name: str
    module: str
    install: str


COTRACKER = Package(
    "CoTracker",
    "cotracker",
    "pip install git+https://github.com/facebookresearch/co-tracker@82e02e8029753ad4ef13cf06be7f4fc5facdda4d",
)
TINY_CUDA_NN = Package(
    "tiny-cuda-nn",
    "tinycudann",
    "pip install --no-build-isolation "
    "git+https://github.com/NVlabs/tiny-cuda-nn@749dd70c5afc5a9dadb85e5652ed65d55e0ba187"
    "#subdirectory=bindings/torch",
)
