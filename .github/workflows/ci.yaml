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
    timeout-minutes: 130 # above the sum of the limits in .ci/run, which name the step that hangs
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the choice of suites and the comparison of accuracy need the history
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      # Without root, the suites of SLURM and Wine are skipped with a message.
      - run: .ci/run
