"""Predictions become labels only on request, no animal vanishes, and labelled images are compared with the video."""

import subprocess

import cv2
import imageio_ffmpeg
import numpy as np
import pytest

from everypoint.data.points.importing import described
from everypoint.data.points.queries_csv import places_of
from everypoint.data.points.reading import read_labels
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from tests.unit.data.points.test_formats import META, sleap_io
from tests.unit.trackers.live.scenes import sliding

pytestmark = pytest.mark.slow_repeats

SKELETON = sleap_io.Skeleton(["head", "tail"])
FEMALE, MALE = sleap_io.Track("female"), sleap_io.Track("male")
POSE = np.array([[10.0, 20], [30, 20]])


def placed(track=None):
    return sleap_io.Instance.from_numpy(POSE + 1, SKELETON, track=track)


def predicted(track=None, scores=(0.9, 0.9)):
    return sleap_io.PredictedInstance.from_numpy(POSE, SKELETON, np.array(scores), 0.9, track)


@pytest.fixture(params=["slp", "sleap", "points", "frames", "h5"])
def frames_in(request, tmp_path):
    """The labelled frames by id, after instances by frame have been saved in one of SLEAP's formats."""

    def read(instances, **options):
        video = sleap_io.Video("clip.mp4", open_backend=False)
        project = sleap_io.Labels([sleap_io.LabeledFrame(video, t, own) for t, own in instances.items()])
        if request.param == "slp":
            sleap_io.save_slp(project, str(path := tmp_path / "a.slp"))
        elif request.param == "h5":
            sleap_io.save_analysis_h5(project, str(path := tmp_path / "a.analysis.h5"))
        else:
            sleap_io.save_csv(project, str(path := tmp_path / "a.csv"), format=request.param)
        return {name: [of.t for of in own] for name, own in places_of(read_labels(path, META, **options)).items()}

    return read


def test_doubtful_predictions_are_left_out(frames_in, caplog):
    instances = {0: [predicted()], 1: [predicted(scores=(0.9, 0.21))], 2: [predicted()]}
    assert frames_in(instances) == {"head": [0, 1, 2], "tail": [0, 2]}
    assert "5 of 6 predictions are used" in caplog.text
    assert frames_in({1: instances[1]}) == {"head": [1]}
    assert "tail, which is left out" in caplog.text


def test_an_animal_that_nobody_has_corrected_starts_at_its_best_prediction(frames_in, caplog):
    instances = {t: [predicted(FEMALE), predicted(MALE, (0.8 + 0.1 * (t == 2), 0.9 - 0.1 * t))] for t in range(3)}
    instances[1][0] = placed(FEMALE)
    assert frames_in(instances) == {"female/head": [1], "female/tail": [1], "male/head": [2], "male/tail": [0]}
    assert "--predictions" in caplog.text
    assert list(frames_in(instances, predictions=True).values()) == [[0, 1, 2]] * 4


def test_a_label_wins_over_a_prediction_and_animals_without_tracks_are_counted(tmp_path, caplog):
    video = sleap_io.Video("clip.mp4", open_backend=False)
    for others, options in (([], {"predictions": True}), ([predicted()], {})):
        frame = sleap_io.LabeledFrame(video, 3, [predicted(), *others, placed()])
        sleap_io.save_slp(sleap_io.Labels([frame]), str(tmp_path / "a.slp"))
        assert places_of(read_labels(tmp_path / "a.slp", META, **options))["head"] == [(3, 11.5, 21.5, True, None)]
    assert "2 of 3 instances are left out" in caplog.text


def filmed(path, frames, *flags):
    height, width = frames.shape[1:3]
    source = ["-f", "rawvideo", "-pix_fmt", "rgb24", "-s", f"{width}x{height}", "-r", "30", "-i", "-"]
    command = [imageio_ffmpeg.get_ffmpeg_exe(), "-v", "error", *source, *flags, str(path)]
    subprocess.run(command, input=frames.tobytes(), check=True)
    return only_entry(path)


@pytest.mark.slow
@pytest.mark.parametrize("program", ["deeplabcut", "sleap"])
def test_a_labelled_image_must_show_its_frame(program, tmp_path):
    frames = np.array(sliding(16, 2.0))
    (folder := tmp_path / "labeled-data/clip").mkdir(parents=True)
    if program == "deeplabcut":
        cv2.imwrite(str(folder / "img009.png"), frames[9, ..., ::-1])
        file = folder / "CollectedData_a.csv"
        file.write_text("scorer,a,a\nbodyparts,head,head\ncoords,x,y\nlabeled-data/clip/img009.png,11,21\n")
    else:
        video = sleap_io.Video(str(filmed(folder / "clip.mp4", frames, "-crf", "10").path))
        project = sleap_io.Labels([sleap_io.LabeledFrame(video, 9, [placed()])])
        sleap_io.save_slp(project, str(file := tmp_path / "a.pkg.slp"), embed="user", verbose=False)
    compressed = filmed(tmp_path / "clip.mp4", frames, "-crf", "23", "-pix_fmt", "yuv420p")
    assert places_of(read_labels(file, described(compressed), compressed))["head"][0][:3] == (9, 11.5, 21.5)
    dropping = "-vf", "select='not(between(n,2,5))'", "-fps_mode", "passthrough", "-c:v", "mjpeg", "-q:v", "2"
    dropped = filmed(tmp_path / "clip.avi", frames, *dropping)
    with pytest.raises(InputError, match="image .*9.* does not show frame 9.*-fps_mode cfr"):
        read_labels(file, described(dropped), dropped)
    (tmp_path / "filled").mkdir()
    cure = [imageio_ffmpeg.get_ffmpeg_exe(), "-v", "error", "-i", "clip.avi", "-fps_mode", "cfr", "filled/clip.mp4"]
    subprocess.run(cure, cwd=tmp_path, check=True)
    assert read_labels(file, described(filled := only_entry(tmp_path / "filled/clip.mp4")), filled).rows.t[0] == 9
