"""YouTube-VIS and OVIS: COCO with one annotation per object, which lists its box and its mask in every image."""

from pathlib import PureWindowsPath
from typing import Any

from everypoint.data.marks.formats.coco_images import own_index
from everypoint.data.marks.source import MarkSource
from everypoint.errors import InputError

LISTS = {"bboxes": "bbox", "segmentations": "segmentation"}  # with COCO's key for one item


def fits(data: Any) -> bool:
    """Whether the content of a JSON file has this layout, as a data set or as a list of results."""
    if isinstance(data, list):
        return any(key in one for one in data[:1] for key in LISTS)
    return "videos" in data and "images" not in data


def as_coco(source: MarkSource, data: Any) -> dict[str, Any]:
    """This video's part as a data set of COCO, with one annotation per object and image."""
    if isinstance(data, list):
        why = "it has results of YouTube-VIS, which name neither their video nor its frames"
        raise InputError(f"{source.name} cannot be used", why, "save them as the annotations of their data set's file")
    video = data["videos"][own_index(source, [(video, video["file_names"][0]) for video in data["videos"]])]
    size = {key: video.get(key) for key in ("width", "height")}
    files = [PureWindowsPath(file).name for file in video["file_names"]]
    annotations = []
    for number, one in enumerate(data.get("annotations") or (), 1):
        if one["video_id"] != video["id"]:
            continue
        lists = {key: one[plural] for plural, key in LISTS.items() if one.get(plural)}
        if any(len(items) != len(files) for items in lists.values()):
            raise ValueError(f"an annotation of YouTube-VIS must have one item for each of its {len(files)} images")
        shared = {key: value for key, value in one.items() if key not in LISTS} | {"object_id": one.get("id", number)}
        for index in range(len(files)):
            if shapes := {key: items[index] for key, items in lists.items() if items[index]}:
                annotations.append(shared | shapes | {"image_id": index})
    images = [{"id": index, "file_name": file} | size for index, file in enumerate(files)]
    return {"images": images, "annotations": annotations, "categories": data.get("categories", ())}
