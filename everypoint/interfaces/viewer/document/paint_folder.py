"""The folder ``NAME.paint`` beside a video, as a ``Store`` of the document."""

import contextlib
from collections.abc import Mapping
from pathlib import Path

import numpy as np

from everypoint.applications.propagate.layers import MAX_LAYERS, Layer, check_corners, read_layers
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.queries_csv import file_beside
from everypoint.data.video.masks import encoded, read_stored
from everypoint.data.video.paths import bytes_of, names_in, shown
from everypoint.data.video.sources.beside import LAYERS, Beside, has_layers
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.names import SHOT
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.files import Sidecar
from everypoint.interfaces.viewer.document.items import Item
from everypoint.interfaces.viewer.document.recovery import Images


def layer_of(item: Item) -> Layer:
    """The layer of an item."""
    return Layer.model_validate({field: value for field, value in item.items() if field in Layer.model_fields})


def item_of(layer: Layer) -> Item:
    """The item of a layer."""
    return {"kind": "paint"} | layer.model_dump(mode="json", exclude_none=True)


class PaintFolder(Sidecar):
    """The store of paint layers. Until the folder exists, ``NAME.propagate.png`` is read as the only layer."""

    def __init__(self, entry: Entry | None, meta: VideoMeta, images: Images) -> None:
        super().__init__(entry, meta)
        self.images = images
        self._files: dict[str, str] = {}  # the names of its images, by digest

    def _path_of(self, entry: Entry) -> Path:
        if entry.propagate and entry.propagate.suffix.lower() == ".paint":
            return entry.propagate
        return file_beside(entry, "paint")

    def checked(self, item: Item) -> Item:
        """Raises :class:`InputError` for a layer that cannot be rendered."""
        layer = layer_of(item)
        if layer.image not in self.images:
            raise InputError("the image has not arrived", cure="drop it again")
        check_corners(np.array(layer.corners, np.float32), self._meta.original_size)
        return item_of(layer)

    def read(self) -> list[Item]:
        """The layers of all frames. Their images are loaded."""
        folder = self.path
        self._files = {}
        if folder is None or not has_layers(folder):
            return self._single_image_items(self._entry.propagate if self._entry else None)
        items = []
        for layer in read_layers(folder):
            digest = self.images.add(bytes_of(folder / layer.image))
            self._files[digest] = layer.image
            items.append(item_of(layer) | {"image": digest})
        return items

    def _single_image_items(self, path: Path | None) -> list[Item]:
        """A transparent image as one layer over the first frame in use; empty for a mask or a folder."""
        if path is None or not path.is_file() or SHOT.match(self._meta.name):
            return []
        if not (image := read_stored(path)).transparent:
            return []
        height, width = self._meta.original_size
        corners: list[tuple[float, float]] = [(0, 0), (width, 0), (width, height), (0, height)]
        digest = self.images.add(encoded(image.pixels)[0])
        return [item_of(Layer(name=shown(path.stem)[:200], image=digest, frame=self._meta.start, corners=corners))]

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Write new images and then the list. Images that people have put there stay."""
        entry = self._source("layers")
        folder = self._path_of(entry)
        if len(after) > MAX_LAYERS:
            raise InputError(f"there are {len(after)} layers of paint", f"up to {MAX_LAYERS} can be saved")
        others = Beside(folder.parent, set(names_in(folder.parent)) - {folder.name})
        covered = others.of(folder.stem, entry.path.name).get("propagate")
        used = {item["image"] for item in after.values()}
        for digest in used - self._files.keys():
            atomic.write_bytes(folder / f"{digest}.png", self.images[digest])
            self._files[digest] = f"{digest}.png"
        layers = [layer_of(item | {"image": self._files[item["image"]]}) for item in after.values()]
        if layers or self._single_image_items(covered):  # which would come back
            atomic.write_json(folder / LAYERS, {"layers": [one.model_dump(exclude_none=True) for one in layers]})
        else:
            (folder / LAYERS).unlink(missing_ok=True)
        with contextlib.suppress(OSError):
            for digest in self._files.keys() - used:
                (folder / f"{digest}.png").unlink(missing_ok=True)
            folder.rmdir()  # if nothing is left
        return shown(folder.name + (f" (which runs read instead of {covered.name})" if covered and layers else ""))
