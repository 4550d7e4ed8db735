"""Where benchmarks and tests find their clips."""

import os
import subprocess
import sys
from pathlib import Path

from everypoint.data.assets.cache import cache_folder

CHECKOUT = Path(__file__).resolve().parents[2]
IN_CACHE = "benchmarks"  # the folder's name there


def shared_folder() -> Path:
    """$EVERYPOINT_SHARED, or else ``shared`` beside the checkout if it has data, or else a folder in the cache."""
    if named := os.environ.get("EVERYPOINT_SHARED"):
        return Path(named).expanduser()
    beside = CHECKOUT.parent / "shared"
    return beside if (beside / "data").is_dir() else cache_folder() / IN_CACHE


def provide_data() -> None:
    """Build the clips in the cache if there are none elsewhere. That downloads several GB."""
    folder = shared_folder()
    if folder == cache_folder() / IN_CACHE and not (folder / "data").is_dir():
        print(f"Building the benchmarks' clips in {folder}.", flush=True)
        subprocess.run([sys.executable, str(Path(__file__).with_name("build_data.py")), str(folder)], check=False)
        if not (folder / "data").is_dir():  # the robots alone may fail, since most benchmarks need none
            raise SystemExit("The clips could not be built; see the error above, or set EVERYPOINT_SHARED.")
