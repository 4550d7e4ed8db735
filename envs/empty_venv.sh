#!/usr/bin/env bash
# For `make venv`: creates .venv with the Python of .python-version. The argument is any Python 3.
set -euo pipefail
version=$(cat .python-version)
fail() { echo "everypoint: $1" >&2; exit 1; }
suits() { [[ $("$1" --version 2>&1) = "Python $version."* ]]; }

if suits "$1"; then
    python=$1
elif suits "python$version"; then
    python=python$version
else
    echo "everypoint: Python $version is not on the PATH, so uv provides it"
    "$1" -m venv --clear build/uv || fail "$1 cannot create a virtual environment; name a Python that can with PYTHON=..."
    awk '/^[a-z0-9]/ {uv = /^uv==/} uv' requirements.lock > build/uv/lock
    build/uv/bin/python -m pip install -q --disable-pip-version-check --require-hashes -r build/uv/lock
    located() { build/uv/bin/uv python find --system --no-project "$version" 2>/dev/null; }
    python=$(located) || { build/uv/bin/uv python install --no-bin "$version" && python=$(located); } ||
        fail "uv could not download Python $version; install it yourself, and run make with PYTHON=/path/to/python$version"
    rm -r build/uv
fi

setting() { "$python" -c "import sysconfig; print(sysconfig.get_config_var('$1'))"; }
compiler=${CC:-$(setting CC)}
command -v "${compiler%% *}" >/dev/null && [ -e "$(setting INCLUDEPY)/Python.h" ] ||
    fail "Snakemake's package immutables needs a C compiler and Python's headers; install them, on Debian or Ubuntu with 'apt install gcc python$version-dev'"
"$python" -m venv --clear .venv
