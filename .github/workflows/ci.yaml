name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 175 # above the sum of the limits in .ci/run, which name the step that hangs
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the choice of suites and the comparison of accuracy need the history
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      # Without root, the suites of SLURM and Wine are skipped with a message.
      - run: .ci/run

  # A user's first steps on the systems that .ci/run does not cover. These jobs have not run yet.
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          path: source # so that the installed package is tested, and not the checkout
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15" # the latest, which suffices without the extra `all`
      - run: python -m pip install ./source pytest
      - name: Test files, locks and processes
        run: |
          cp source/tests/unit/base/host/test_system.py .
          python -m pytest test_system.py
      - name: Track a rendered video
        run: |
          everypoint render-scene occluder videos --frames 8
          everypoint run videos --methods draft quick
          test -s results/occluder/tracks/quick/tracks.npz
