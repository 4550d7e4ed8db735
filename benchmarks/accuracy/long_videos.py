"""What the sweep of ``quick`` costs in accuracy and memory. Each command prints one table.

python benchmarks/accuracy/long_videos.py steps     # clips that are one step, forced into several
python benchmarks/accuracy/long_videos.py replay    # the kitchen, forwards and backwards for 4,000 frames
"""

import argparse
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path
from unittest import mock

import numpy as np
from imageio_ffmpeg import get_ffmpeg_exe

import everypoint
from benchmarks.accuracy import clips
from benchmarks.accuracy.scores import Comparison, tapvid
from benchmarks.accuracy.worker import peak_megabytes
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import markdown, provenance
from benchmarks.workflow.suites import catalogue
from everypoint.base.host import progress
from everypoint.config.cost import LAG_FRAMES, STEP_FRAMES
from everypoint.data.video.writing.encode import write_mp4

SHORT_CLIPS = {"whole": ["india", "camel", "bmx-trees"], "robots": ["stack-0", "wrist-0"], "long": ["box"]}
PASSES, EVERY_POINT = 4, 3
SETTINGS = {"device": "cpu", "on_cut": "ignore"}

Table = tuple[list[str], list[list[str]]]


def clip_of(suite: str, name: str) -> clips.Clip:
    """A clip as its suite has it."""
    return clips.load(catalogue().suites[suite].clips[0], name)


def average_jaccard(labels: clips.Labels, found: everypoint.Tracks, frames: np.ndarray | slice = np.s_[:]) -> float:
    """That of some frames of the tracks, which show the frames of the labels."""
    return tapvid(Comparison(labels, found.xy[frames], found.visible[frames], found.confidence[frames]))["aj"]


def steps() -> Table:
    """AJ of short videos if they are tracked at once, in the steps of a long video, and in steps half as long."""
    loaded = {name: clip_of(suite, name) for suite, names in SHORT_CLIPS.items() for name in names}
    rows = []
    for length, lag in ((None, 0), (STEP_FRAMES, LAG_FRAMES), (STEP_FRAMES // 2, LAG_FRAMES // 2)):
        limits = {"STEP_FRAMES": length, "LAG_FRAMES": lag, "longest_single_step": lambda _, n=length: n or np.inf}
        with mock.patch.multiple("everypoint.trackers.quick.steps", **limits):
            scores = [
                average_jaccard(labels, everypoint.open_clip(video, reuse=False, **SETTINGS).track(labels.queries))
                for video, labels in loaded.values()
            ]
        rows.append([str(length or "all"), *(f"{score:.1f}" for score in (np.mean(scores), *scores))])
    return ["key frames per step", "AJ", *loaded], rows


def write_replay(frames: np.ndarray, path: Path) -> None:
    """Encode the frames forwards and backwards once, and repeat that for ``PASSES`` passes."""
    write_mp4(once := path.with_stem("once"), (frame for way in (frames, frames[::-1]) for frame in way), 30, crf=14)
    repeats = ["-stream_loop", str(PASSES // 2 - 1), "-i", str(once), "-c", "copy"]
    subprocess.run([get_ffmpeg_exe(), "-v", "error", *repeats, str(path)], check=True)


def replay() -> Table:
    """AJ of each pass, and the peak memory of the process until its end."""
    video, labels = clip_of("long", "kitchen")
    some = np.s_[::EVERY_POINT]
    labels = replace(labels, queries=labels.queries[some], xy=labels.xy[:, some], occluded=labels.occluded[:, some])
    peaks = np.zeros(PASSES)

    def note_memory(share: float) -> None:
        number = min(int(share * PASSES), PASSES - 1)
        peaks[number] = max(peaks[number], peak_megabytes())

    with tempfile.TemporaryDirectory() as folder:
        write_replay(clips.frames_of(video), path := Path(folder) / "replay.mp4")
        peak_megabytes()
        with mock.patch.object(progress, "listeners", [note_memory]):
            found = everypoint.track(path, labels.queries, **SETTINGS)
    passes = [of[:: (-1) ** number] for number, of in enumerate(np.arange(len(found.xy)).reshape(PASSES, -1))]
    rows = [
        ["AJ", *(f"{average_jaccard(labels, found, frames):.1f}" for frames in passes)],
        ["peak MB so far", *(f"{peak:.0f}" for peak in np.maximum.accumulate(peaks))],
    ]
    return ["pass", *map(str, range(1, PASSES + 1))], rows


def main() -> None:
    """Print a table."""
    commands = {command.__name__: command for command in (steps, replay)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", choices=list(commands))
    command = commands[parser.parse_args().command]
    provide_data()
    print(f"{provenance()}\n\n{markdown(*command())}")


if __name__ == "__main__":
    main()
