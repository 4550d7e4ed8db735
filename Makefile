# The few commands of this project. Each one first makes .venv from a bare python3, and only when the pins changed.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# Not 3.15, for which h5py and numexpr have no build yet. The extra `all` needs both.
PYTHON_VERSION := $(shell cat .python-version)
PYTHON ?= python3
THREADS ?= 2
BIN := .venv/bin
# 12: a torch for drivers 525 to 579 and for the V100. .venv keeps the choice, so later commands need not repeat it.
TORCH_CUDA ?= $(if $(wildcard .venv/stamp-cuda12),12,13)
$(if $(filter 12 13,$(TORCH_CUDA)),,$(error TORCH_CUDA must be 12 or 13, not '$(TORCH_CUDA)'))
OLDER_TORCH := $(if $(filter 12,$(TORCH_CUDA)),requirements-cuda12.lock)
NO_ARM_BUILD := on ARM, the torch of TORCH_CUDA=12 has no CUDA; run make venv, then install a build from pytorch.org into .venv
STAMP := .venv/stamp$(if $(OLDER_TORCH),-cuda12)
# Marks the entries of a lock file that belong to a build of torch.
MARK_TORCH := /^[a-z0-9]/ {torch = /^(torch==|torchvision==|triton==|nvidia-|cuda-)/}
PRINT_LOCK = awk -v older="$(OLDER_TORCH)" '$(MARK_TORCH) !(torch && older && FILENAME != older)' requirements.lock $(OLDER_TORCH)
PIP := $(BIN)/python -m pip install -q --disable-pip-version-check
UV := $(BIN)/uv pip install -q --python $(BIN)/python
# The files with the longest tests come first, so that all processes end at about the same time.
FOLDERS = tests/workflow tests/unit tests/gpu
PARALLEL = $(FOLDERS) -n $(THREADS) --dist loadfile --no-loadscope-reorder
# A test that hangs for so many seconds prints the stacks of its threads and ends the run.
PATIENCE ?= 600
WATCHDOG := -o faulthandler_timeout=$(PATIENCE) -o faulthandler_exit_on_timeout=true --max-worker-restart 0
# Types are checked in all files but those that are older than this check. Their list gets no new entries.
TYPED = $(filter-out $(shell cat .ci/untyped.txt),$(shell find everypoint -name '*.py'))
# Without it, Python compiles each module when it is first imported, which it cannot do in a read-only environment.
BYTECODE ?= --compile-bytecode
ITSELF := --no-deps --no-build-isolation --editable .
IMAGE ?= everypoint.sif
# The base of the image comes from debootstrap, which needs root and must know the release. Without a mirror, it is Python's Docker image.
DEBOOTSTRAP = $(shell test "$$(id -u)" = 0 && test -e /usr/share/debootstrap/scripts/forky && command -v debootstrap)
DEBIAN_MIRROR ?= $(if $(DEBOOTSTRAP),$(shell sed -n 's/^DEF_MIRROR="\(.*\)"/\1/p' $(DEBOOTSTRAP)))

# THREADS tests at once, each on one thread: their arrays are tiny, and two threads on one of them wait for each other.
test test-all test-slurm test-windows test-versions: export OMP_NUM_THREADS := 1
# Without bytecode, every job of a test would compile the package again.
test test-all test-slurm: export PYTHONDONTWRITEBYTECODE :=

.PHONY: help ci-all demo image test test-all test-slurm test-windows test-versions test-hosts accuracy results outdated docs check format lock lock-cuda12 clean distclean venv

help: ## Show this list.
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@echo
	@echo "  PYTHON=/path/to/python$(PYTHON_VERSION) make ... picks the interpreter of a new .venv; THREADS=n how many tests run at once (now $(THREADS))."
	@echo "  make venv TORCH_CUDA=12 installs a torch for NVIDIA drivers older than 580, and for the V100."

demo: $(STAMP) ## Track a clip, fit two models and score a scene; ends with the path of the report.
	@$(BIN)/python -m everypoint demo

image: ## Build everypoint.sif, the Apptainer image for --sdm apptainer; IMAGE=path names another file.
	@test -x $(BIN)/uv || $(MAKE) --no-print-directory venv
	@mkdir -p build && $(PRINT_LOCK) > build/image.lock
	@apptainer build --force $(IMAGE_FLAGS) --build-arg "UV=$(CURDIR)/$(BIN)/uv" --build-arg "LOCK=$(CURDIR)/build/image.lock" \
	    --build-arg BOOTSTRAP=$(if $(DEBIAN_MIRROR),debootstrap,docker) --build-arg "MIRROR=$(or $(DEBIAN_MIRROR),none)" \
	    "$(IMAGE)" envs/apptainer.def

test: $(STAMP) ## Run the quick tests, which cover every stage and preset.
	@$(BIN)/python -m pytest $(PARALLEL) $(WATCHDOG) -m "not slow"

test-all: $(STAMP) ## Run the quick and the slow tests; ONLY=slow omits those of `make test`, and FOLDERS="..." chooses.
	@$(BIN)/python -m pytest $(PARALLEL) $(WATCHDOG) -m "$(ONLY)"

test-slurm: $(STAMP) ## Run the tests on a real SLURM: one of their own, on this machine (needs root; about twenty minutes).
	@$(BIN)/python -m tests.slurm.cluster install
	@$(BIN)/python -m pytest tests/slurm

test-windows: $(STAMP) ## Run a short suite with Windows' Python under Wine (needs micromamba, and root to install Wine).
	@$(BIN)/python -m tests.windows.wine install
	@$(BIN)/python -m pytest tests/windows

test-versions: $(STAMP) ## Run a short suite on the lowest and the newest versions that pyproject.toml allows, and on Python 3.15 (24 GB).
	@$(BIN)/python -m tests.versions

test-hosts: $(STAMP) ## Open exports and plug-ins in Blender, napari, DeepLabCut and others (needs xvfb-run and OpenGL).
	@$(BIN)/uv venv -q --clear --python $(BIN)/python .venv-hosts/napari
	@$(BIN)/uv venv -q --clear --python 3.13 .venv-hosts/others
	@$(BIN)/uv pip install -q --no-config --python .venv-hosts/napari -c requirements.lock -r tests/hosts/napari.txt -e '.[all,napari]'
	@$(BIN)/uv pip install -q --no-config --python .venv-hosts/others -r tests/hosts/others.txt
	@xvfb-run -a .venv-hosts/napari/bin/python -m pytest tests/hosts

accuracy: $(STAMP) ## Compare the mean scores of five presets with those of the commit before, or BEFORE=commit.
	@$(BIN)/python benchmarks/accuracy/gate.py $(BEFORE)

results: $(STAMP) ## Measure what is outdated, and fill the manual's tables; SUITES="..." and TRACKERS="..." choose.
	@$(BIN)/snakemake -s benchmarks/Snakefile --workflow-profile none --cores $(THREADS) --force-use-threads --keep-going \
	    --rerun-incomplete --config suites="$(SUITES)" trackers="$(TRACKERS)" again="$(AGAIN)" $(FLAGS)

outdated: $(STAMP) ## List the rows of the tables whose tracker gives other tracks now.
	@$(BIN)/python -m benchmarks.workflow.plan

ci-all: ## Run .ci/run with every suite, whatever has changed (about an hour on two cores).
	@.ci/run all

docs: $(STAMP) ## Build the manual as a site in build/site; fails on a broken link.
	@$(BIN)/sphinx-build --quiet --fail-on-warning --fresh-env --conf-dir docs --doctree-dir build/doctrees . build/site
	@echo "everypoint: open build/site/docs/index.html"

check: docs ## Check format, style and types of Python and Snakemake files, and the links of the manual.
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@$(BIN)/mypy $(TYPED) tests/typed_program.py tests/suites.py
	@$(BIN)/snakefmt --check Snakefile rules pips_training training benchmarks/Snakefile everypoint/interfaces/commands/check
	@$(BIN)/snakemake --lint --config videos=tests/workflow/lint
	@$(BIN)/snakemake --lint -s pips_training/Snakefile

format: $(STAMP) ## Rewrite Python and Snakemake files in the project's style.
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .
	@$(BIN)/snakefmt Snakefile rules pips_training training benchmarks/Snakefile everypoint/interfaces/commands/check

lock: $(STAMP) ## Update requirements.lock from pyproject.toml, and keep locked versions that still fit.
	@$(BIN)/uv pip compile -q pyproject.toml --extra all --extra dev --extra slurm --universal --python-version $(PYTHON_VERSION) \
	    --generate-hashes --no-annotate --custom-compile-command "make lock" -o requirements.lock
	@$(MAKE) --no-print-directory lock-cuda12

# torch 2.10 is the last release whose default build is for CUDA 12. Its other requirements come from requirements.lock.
lock-cuda12:
	@{ echo "# Written by make lock. With TORCH_CUDA=12, these replace torch and its CUDA libraries in requirements.lock."; \
	    printf 'torch==2.10.0\ntorchvision==0.25.0\n' | $(BIN)/uv pip compile -q - --universal --python-version $(PYTHON_VERSION) \
	    --generate-hashes --no-annotate | awk '$(MARK_TORCH) torch'; } > requirements-cuda12.lock

clean: ## Remove the demo's files and caches; results/, videos/, .snakemake and .venv stay.
	@rm -rf demo/first-tracks.mp4 demo/.first-tracks.mp4.everypoint demo/results demo/videos .pytest_cache .ruff_cache build *.egg-info
	@find . -name __pycache__ -type d -not -path "./.venv*" -prune -exec rm -rf {} +

distclean: clean ## As clean, and remove .venv too.
	@rm -rf .venv

venv: $(STAMP) ## Make or refresh .venv and do nothing else.

# Everything comes by hash from requirements.lock, uv included; nothing that is not pinned is fetched.
$(STAMP): requirements.lock $(OLDER_TORCH) pyproject.toml .python-version
	@$(if $(and $(OLDER_TORCH),$(filter aarch64,$(shell uname -m))),$(error $(NO_ARM_BUILD)))
	@# The libraries of CUDA 12 and 13 share file names, so a change of the build starts from scratch.
	@$(if $(filter-out $@,$(wildcard .venv/stamp .venv/stamp-cuda12)),rm -rf .venv)
	@$(BIN)/python$(PYTHON_VERSION) -m pip --version >/dev/null 2>&1 || bash envs/empty_venv.sh "$(PYTHON)"
	@echo "everypoint: installing into .venv (about $(if $(OLDER_TORCH),9,8) GB; half a minute to some minutes)"
	@$(PRINT_LOCK) > .venv/all.lock
	@awk '/^[a-z0-9]/ {part = /^uv==/ ? "uv" : "rest"} part {print > (".venv/" part ".lock")}' .venv/all.lock
	@if $(PIP) --require-hashes -r .venv/uv.lock; then \
	    $(UV) $(BYTECODE) --require-hashes -r .venv/all.lock && $(UV) $(ITSELF); \
	else \
	    echo "everypoint: uv is not available here; pip installs the same, more slowly"; \
	    $(PIP) --require-hashes -r .venv/rest.lock && $(PIP) $(ITSELF); \
	fi
	@touch $@
