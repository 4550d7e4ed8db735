"""Trackers for the tracking controls of napari-deeplabcut. Its rows are (t, y, x), with pixel centres at integers."""

import threading
from collections.abc import Callable
from concurrent.futures import CancelledError
from typing import Any

import numpy as np
from napari.utils.notifications import show_error
from napari_deeplabcut.tracking.core import data, models

from everypoint import geometry
from everypoint.base.host import progress
from everypoint.errors import EverypointError
from everypoint.interfaces.napari_plugin.frames import frames_of


class Tracker(models.TrackingModel):
    """One preset. Occluded points get no row, because merging would make labels of them."""

    preset: str
    info_text = "everypoint needs no GPU. draft and live are its faster presets.\nOccluded points are left out."

    def load_model(self, device: str) -> None:
        """Nothing: the preset loads what it needs."""

    def prepare_inputs(self, cfg: data.TrackingWorkerData, **_: Any) -> data.TrackingModelInputs:
        """The video, and queries in our coordinates."""
        queries = np.column_stack([cfg.keypoints[:, 0], geometry.index_to_raster(cfg.keypoints[:, :0:-1])])
        return data.TrackingModelInputs(cfg.video, queries, {})

    def run(
        self,
        inputs: data.TrackingModelInputs,
        progress_callback: Callable[[int, int], None],
        stop_callback: Callable[[], bool],
        **_: Any,
    ) -> data.RawModelOutputs | None:
        """Track; None if the user stops it."""
        from everypoint.api import track

        worker, placed = threading.get_ident(), np.isfinite(inputs.keypoints).all(axis=1)

        def listen(share: float) -> None:
            if threading.get_ident() == worker:
                progress_callback(round(100 * share), 100)
                if stop_callback():
                    raise CancelledError

        progress.listeners.append(listen)
        try:
            found = track(frames_of(inputs.video), np.nan_to_num(inputs.keypoints), preset=self.preset)
        except CancelledError:
            return None
        except EverypointError as error:  # which the caller would only log
            show_error(str(error))
            raise
        finally:
            progress.listeners.remove(listen)
        progress_callback(100, 100)
        return data.RawModelOutputs(geometry.raster_to_index(found.xy), {"visibility": found.visible & placed})

    def prepare_outputs(
        self, model_outputs: data.RawModelOutputs, worker_inputs: data.TrackingWorkerData, **_: Any
    ) -> data.TrackingWorkerOutput:
        """One row per frame and visible point. To track backwards, the caller has reversed the frames."""
        way, frames = -1 if worker_inputs.backward_tracking else 1, np.arange(*worker_inputs.keypoint_range)
        xy, seen = model_outputs.keypoints[::way], model_outputs.keypoint_features["visibility"][::way]
        features = data.expand_query_features_over_time(
            worker_inputs.keypoint_features, frame_ids=frames, visibility=seen, tracker_name=self.name
        )
        rows = np.column_stack([frames[seen.nonzero()[0]], xy[seen][:, ::-1]])
        return data.TrackingWorkerOutput(rows, features[seen.ravel()].reset_index(drop=True))

    def validate_outputs(
        self, inputs: data.TrackingModelInputs, outputs: data.TrackingWorkerOutput
    ) -> tuple[bool, str]:
        """Whether there is anything to show, and else why not."""
        return (True, "") if len(outputs.keypoints) else (False, "no point is placed in the reference frame")


for _preset in ("quick", "draft", "live"):
    _name = "everypoint" if _preset == "quick" else f"everypoint {_preset}"
    models.register_backbone(_name)(type(_preset.title(), (Tracker,), {"name": _name, "preset": _preset}))
