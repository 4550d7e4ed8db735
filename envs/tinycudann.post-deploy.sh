#!/usr/bin/env bash
# Its build imports torch, so it follows the other packages. It needs nvcc, and a GPU or TCNN_CUDA_ARCHITECTURES.
set -euo pipefail
pip install --no-build-isolation git+https://github.com/NVlabs/tiny-cuda-nn@749dd70c5afc5a9dadb85e5652ed65d55e0ba187#subdirectory=bindings/torch
