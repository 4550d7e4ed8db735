"""The widget Track points. napari's rows are (t, y, x), with pixel centres at integers."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
from magicgui import widgets
from napari.layers import Image
from napari.qt.threading import create_worker

from everypoint import api, geometry
from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.data.points.queries_csv import Place, arrays_of
from everypoint.errors import EverypointError
from everypoint.interfaces.napari_plugin.frames import frames_of
from everypoint.results import Tracks

CLICKED, TRACKED, TRAILS = "points to track", "tracked points", "trails"


class TrackPoints(widgets.Container):
    """Tracks the points of one layer into another. A point that is moved there is corrected, a deleted one occluded."""

    def __init__(self, napari_viewer: Any) -> None:
        self._viewer = napari_viewer
        self._layers: dict[str, Any] = {}
        self._corrected: dict[Place, dict[int, Place]] = {}  # by query and frame
        self._queries: list[Place] = []  # of the tracks that are shown
        self._opened: tuple[tuple[Any, ...], api.Clip] | None = None
        self._worker: Any = None
        self._again = self._showing = False
        self.tracks: Tracks | None = None
        self.video = widgets.create_widget(annotation=Image, label="Video")
        self.preset = widgets.ComboBox(choices=["draft", "live", "quick"], value="quick", label="Preset")
        self.place, self.start = widgets.PushButton(text="Click points"), widgets.PushButton(text="Track")
        self.file = widgets.FileEdit(mode="w", filter="*.csv *.npz", label="File", value=Path("tracks.csv"))
        self.keep, self.status = widgets.PushButton(text="Save", enabled=False), widgets.Label()
        self.status.native.setWordWrap(True)
        super().__init__(widgets=[self.video, self.preset, self.place, self.start, self.file, self.keep, self.status])
        self.place.clicked.connect(self._place)
        self.start.clicked.connect(self._start)
        self.keep.clicked.connect(self._save)

    def _layer(self, name: str) -> Any:
        """One of our layers; None unless it is there."""
        layer = self._layers.get(name)
        return layer if layer is not None and layer in self._viewer.layers else None

    def _add(self, kind: str, name: str, *data: np.ndarray, **look: Any) -> Any:
        place = {key: getattr(self.video.value, key) for key in ("scale", "translate", "rotate", "shear", "affine")}
        self._layers[name] = getattr(self._viewer, f"add_{kind}")(*data, name=name, **place, **look)
        return self._layers[name]

    def _points(self, name: str) -> Any:
        size = max(3, max(self.video.value.data.shape[1:3]) // 100)
        return self._layer(name) or self._add("points", name, ndim=3, size=size)

    def _place(self) -> None:
        if self.video.value is None or self.video.value.ndim != 3:
            self.status.value = "Choose a layer with time, y and x first."
            return
        self._viewer.layers.selection.active = layer = self._points(CLICKED)
        layer.mode, self.status.value = "add", "Click points in any frame, then press Track."

    def _start(self) -> None:
        clicked, video = self._layer(CLICKED), self.video.value
        if video is None or clicked is None or not len(clicked.data):
            self._place()
        elif self._worker is not None:
            self._again = True
            self._worker.quit()
        else:
            queries = [_place_of(row) for row in clicked.data]
            places = [list(({query.t: query} | self._corrected.get(query, {})).values()) for query in queries]
            source = video.unique_id, self.preset.value, tuple(video.contrast_limits)
            signals = {
                "yielded": lambda tracks: self._show(tracks, queries),
                "errored": self._failed,
                "finished": self._ended,
            }
            data, self.status.value = video.data[0] if video.multiscale else video.data, "Tracking …"
            self._worker = create_worker(self._follow, data, source, places, _connect=signals)

    def _follow(self, data: Any, source: tuple[Any, ...], places: list[list[Place]]) -> Iterator[Tracks]:
        """Runs in another thread."""
        if self._opened is None or self._opened[0] != source:
            self._opened = source, api.open_clip(frames_of(data, source[2]), source[1])
        queries, corrections = arrays_of(places)
        yield from self._opened[1].follow(queries, None, corrections)

    def _failed(self, error: Exception) -> None:
        self.status.value = str(error)
        if not isinstance(error, EverypointError):
            raise error

    def _ended(self) -> None:
        again, self._again, self._worker = self._again, False, None
        if again:
            self._start()

    def _show(self, tracks: Tracks, queries: list[Place]) -> None:
        if self._again or self.video.value is None:
            return
        self.tracks, self._queries, self.keep.enabled, self._showing = tracks, queries, True, True
        t, n = np.indices(tracks.visible.shape).reshape(2, -1)
        rows, seen = np.column_stack([t, geometry.raster_to_index(tracks.xy[t, n, ::-1])]), tracks.visible.ravel()
        trails = np.column_stack([n, rows])[seen]
        (self._layer(TRAILS) or self._add("tracks", TRAILS, trails)).data = trails
        layer = self._points(TRACKED)
        layer.selected_data, layer.data = set(), rows
        layer.features = {"point": n, "visible": seen, "confidence": tracks.confidence.ravel()}
        layer.face_color = np.where(
            seen, np.where(tracks.confidence.ravel() < DOUBTFUL, "orange", "lime"), "transparent"
        )
        layer.events.data.connect(self._edited)
        self._viewer.layers.selection.active, layer.mode, self._showing = layer, "select", False
        final = tracks.final is None or tracks.final.all()
        self.status.value = (
            "Done. Drag a point to correct it; delete it where it is occluded." if final else "Draft, improving …"
        )

    def _edited(self, event: Any) -> None:
        if self._showing or event.action not in ("changed", "removing"):
            return
        layer = self._layers[TRACKED]
        for row in event.data_indices:
            query, place = self._queries[int(layer.features["point"].iloc[row])], _place_of(layer.data[row])
            if event.action == "changed" or place.t != query.t:
                self._corrected.setdefault(query, {})[place.t] = place._replace(visible=event.action == "changed")
        self._start()

    def _save(self) -> None:
        path = Path(str(self.file.value)).absolute()
        if self.tracks is not None:
            if path.suffix == ".npz":
                self.tracks.save(path, overwrite=True)
            else:
                self.tracks.export("csv", path, overwrite=True)
            self.status.value = f"Saved in {path}"


def _place_of(row: np.ndarray) -> Place:
    return Place(round(row[0]), *geometry.index_to_raster(np.asarray(row)[:0:-1]).tolist())
