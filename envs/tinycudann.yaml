# torch.yaml for fits with `model.nvp.hash_grid: tinycudann`. conda-forge has compiled that package for its own torch.
# On a machine without an NVIDIA driver, such as a login node, set CONDA_OVERRIDE_CUDA=12.9 to build this.
# These versions are unconfirmed: they follow conda-forge's recipe, but this file has never been solved.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.14
  - cuda-version=12.9
  - pytorch-gpu=2.15
  - tiny-cuda-nn=2.0
  - torchvision
  - pip
  - pip:
      - av==19.2.0
      - cachetools==8.0.6
      - filelock==4.8.0
      - huggingface-hub==2.10.0
      - imagecodecs==2027.1.1
      - llvmlite==0.50.0
      - numba==0.68.1
      - numpy==2.5.5
      - opencv-python-headless==5.1.0.95
      - pillow==13.1.0
      - platformdirs==4.17.0
      - psutil==7.2.2
      - pyarrow==27.0.0
      - pydantic==2.14.4
      - pyyaml==6.0.5
      - rich==15.0.0
      - safetensors==0.8.0
      - scipy==1.18.1
      - tensorboard==2.22.0
      - tenacity==9.3.0
      - tifffile==2027.1.8
      - timm==1.1.0
      - tqdm==4.70.2
      - transformers==5.27.1
      - tzdata==2026.6
