"""Track the cases of accuracy.py with the everypoint that PYTHONPATH names, through its public interface alone."""

import sys
import time
from pathlib import Path

import numpy as np

import everypoint

FEW_STEPS = {"optimize": {"steps": 300}}
STATUS = Path("/proc/self/status")


def peak_megabytes() -> float:
    """The most memory that this process has used; NaN unless on Linux. getrusage would include its parent's peak."""
    return int(STATUS.read_text("utf-8").split("VmHWM:")[1].split()[0]) / 1024 if STATUS.exists() else np.nan


if __name__ == "__main__":
    folder, side = sys.argv[1:]
    for path in sorted(Path(folder).glob("*.case.npz")):
        case = np.load(path)
        for preset in case["presets"].tolist():
            started = time.process_time()
            if preset == "motion-model":
                model = everypoint.fit(case["frames"], preset, "cpu", options=FEW_STEPS, on_cut="ignore")
                found = model.track(case["queries"])
            else:
                found = everypoint.track(case["frames"], case["queries"], preset=preset, device="cpu", on_cut="ignore")
            seconds = time.process_time() - started
            result = path.with_suffix(f".{side}.{preset}.npz")
            np.savez(result, xy=found.xy, visible=found.visible, seconds=seconds, megabytes=peak_megabytes())
