# torch.yaml for fits with `model.nvp.hash_grid: tinycudann`. conda-forge has compiled that package for its own torch.
# On a machine without an NVIDIA driver, such as a login node, set CONDA_OVERRIDE_CUDA=12.9 to build this.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.11
  - cuda-version=12.9
  - pytorch-gpu=2.10
  - tiny-cuda-nn=1.7.0.dev0
  - torchvision=0.25
  - pip
  - pip:
      - av==19.2.0
      - cachetools==8.0.5
      - filelock==4.2.11
      - huggingface-hub==2.4.0
      - imagecodecs==2026.3.6
      - llvmlite==0.50.0
      - numba==0.68.1
      - numpy==2.4.6
      - opencv-python-headless==5.0.0.93
      - pillow==13.0.0
      - platformdirs==4.14.5
      - psutil==7.2.2
      - pyarrow==27.0.0
      - pydantic==2.14.3
      - pyyaml==6.0.3
      - rich==15.0.0
      - safetensors==0.8.0
      - scipy==1.17.1
      - tensorboard==2.21.0
      - tenacity==9.2.1
      - tifffile==2026.3.3
      - timm==1.0.31
      - tqdm==4.70.1
      - transformers==5.23.0
      - tzdata==2026.6
