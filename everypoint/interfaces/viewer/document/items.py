"""The items of a document. Each is plain JSON with a ``kind``, and a ``name`` that is unique among its kind.

* point: ``places`` in all frames of the source, and perhaps ``group``, ``colour`` and ``lines`` to other names.
* object: ``marks`` by frame of the source, in the order in which they were made.
* paint: the fields of a :class:`Layer`, with a digest as its ``image``.
* measure: the ``options`` of ``NAME.measure.yaml``. There is one, without a name.

``view`` holds what no file gives back: what only the page needs, and the ``cells`` with notes that Open has brought
along with a point. An item never changes: an edit replaces it.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Annotated, Any, NamedTuple

import numpy as np
from pydantic import BaseModel, BeforeValidator, Field

from everypoint.base.artifacts.points import Role
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.source import name_in
from everypoint.data.points.labels import Labels
from everypoint.data.points.queries_csv import Place, places_of
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

MAX_NAME_LENGTH = 200  # of a point or a group

Item = dict[str, Any]
Pair = tuple[Item | None, Item | None]  # as it is saved, and as it is in the page
Coordinate = Annotated[float, BeforeValidator(lambda value: math.nan if value is None else value)]


class Change(NamedTuple):
    """One item before and after an edit; None where it does not exist. Its key outlasts a new name."""

    key: str
    before: Item | None
    after: Item | None


class Marked(NamedTuple):
    """A point of the user: its query, then the corrections. One that was removed has no places."""

    id: str
    places: list[Place]
    role: Role = Role()
    model: str = ""  # the preset whose motion model tracks it, if any


class SentPlace(BaseModel):
    """A :class:`Place`; x and y are null if only "hidden" is known."""

    t: Annotated[int, Field(ge=0)]
    x: Coordinate
    y: Coordinate
    visible: bool
    until: int | None = None
    covered: bool = False  # of a query that was tracked into the open frames, and lies in a labelled occlusion


class SentPoint(BaseModel):
    """A point with its places, see :class:`Marked`."""

    id: Annotated[str, Field(min_length=1, max_length=MAX_NAME_LENGTH)]
    places: list[SentPlace]
    group: Annotated[str, Field(max_length=MAX_NAME_LENGTH)] = ""
    lines: tuple[str, ...] = ()
    colour: Annotated[str, Field(pattern="^(#[0-9a-f]{6})?$")] = ""
    model: Annotated[str, Field(max_length=200)] = ""  # the preset whose motion model tracks it
    source: tuple[str, str] | None = None  # the preset from which its track is shown, and its id there

    @property
    def covered_frames(self) -> list[int]:
        """The frame of its query, if the point is occluded there. Trackers take every query for visible."""
        return [place.t for place in self.places if place.covered]

    def marked(self) -> Marked:
        """The same in the types of the library."""
        places = [Place(place.t, place.x, place.y, place.visible, place.until) for place in self.places]
        return Marked(self.id, places, Role(self.group, self.lines, self.colour), self.model)


class SentMark(BaseModel, allow_inf_nan=False):
    """A :class:`Mark`."""

    object: Annotated[str, Field(min_length=1, max_length=200)]
    t: int
    x: float
    y: float
    inside: bool = True
    x2: float | None = None
    y2: float | None = None
    answer: Annotated[int, Field(ge=1, le=3)] = 1
    ends: bool = False
    segmentation: str = ""
    mask_number: Annotated[int, Field(ge=1, lt=10**9)] | None = None

    def mark(self) -> Mark:
        """The same in the type of the library."""
        return Mark(**vars(self))


def content(item: Item | None) -> Item | None:
    """The item without its ``view``, as its file gives it."""
    return item and {field: value for field, value in item.items() if field != "view"}


def points_data(points: list[Marked], others: Iterable[str] = ()) -> list[dict[str, Any]]:
    """Points in the form in which the page sends them. Lines may lead to them, and to the ids of ``others``."""
    ids = {*others, *(point.id for point in points)}
    roles = [point.role._replace(lines=tuple(end for end in point.role.lines if end in ids)) for point in points]
    return [
        {
            "id": point.id,
            "places": [
                {name: None if math.isnan(of) else of for name, of in place._asdict().items() if of is not None}
                for place in point.places
            ],
        }
        | {name: value for name, value in role._asdict().items() if value}
        for point, role in zip(points, roles, strict=True)
    ]


def point_items(points: list[Marked], others: Iterable[str] = ()) -> list[Item]:
    """Convert points to items of the document. Lines may also lead to the ids in ``others``."""
    items = points_data(points, others)
    for item in items:
        item.update(kind="point", name=item.pop("id"))
        if "lines" in item:
            item["lines"] = list(item["lines"])
    return items


def point_of(item: Item) -> Marked:
    """The point of an item, with positions as its file holds them."""
    point = SentPoint.model_validate(item | {"id": item.get("name")}).marked()
    return point._replace(places=list(map(_rounded, point.places)))


def labels_of(item: Item) -> Marked:
    """A point with the places of an item, which need not have a valid name or role."""
    return point_of({"name": "any", "places": item["places"]})


def points_in(labels: Labels) -> list[Marked]:
    """The points of a file, with their places in all frames of the source."""
    return [
        Marked(name, query_first(list(map(_rounded, places))), labels.roles.get(name, Role()))
        for name, places in places_of(labels).items()
    ]


def query_first(places: Sequence[Place]) -> list[Place]:
    """The first visible place, and then all others; empty if none is visible."""
    query = next((place for place in places if place.visible), None)
    return [query, *(place for place in places if place is not query)] if query else []


def _rounded(place: Place) -> Place:
    return place._replace(x=float(np.float32(place.x)), y=float(np.float32(place.y)))


def object_items(marks: Iterable[Mark]) -> list[Item]:
    """One item per object, in the order of their first marks."""
    found: dict[str, list[Item]] = {}
    for mark in marks:
        fields = mark._asdict()
        if mark.mask_number is None:  # as in the unsaved work of earlier releases, which must equal what is read
            del fields["mask_number"]
        found.setdefault(fields.pop("object"), []).append(fields)
    return [{"kind": "object", "name": name, "marks": own} for name, own in found.items()]


def marks_of(items: Iterable[Item]) -> list[Mark]:
    """The marks of objects, one object after another."""
    return [Mark(item["name"], **mark) for item in items for mark in item["marks"]]


def checked_point(item: Item) -> Item:
    """Validate a point from the page, and normalise it to what reading it back would give."""
    point = point_of(item)
    if not point.places or not point.places[0].visible:
        raise InputError(f"the point {shown(point.id)!r} has no query")
    if any(place.until is not None and (place.visible or place.until < place.t) for place in point.places):
        raise InputError(f"the point {shown(point.id)!r} has a range of frames that is no occlusion")
    return point_items([point], point.role.lines)[0]


def checked_object(item: Item) -> Item:
    """Validate an object from the page, and normalise it to what reading it back would give."""
    if not (name := name_in(item["name"])):
        raise InputError(f"an object cannot be called {shown(item['name'])!r}", "tables write that for none")
    marks = [SentMark.model_validate(mark | {"object": name}).mark() for mark in _SentObject.model_validate(item).marks]
    return object_items(marks)[0]


class _SentObject(BaseModel):
    marks: Annotated[list[Item], Field(min_length=1)]
