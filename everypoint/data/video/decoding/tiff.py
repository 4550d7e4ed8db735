"""Read TIFF files with tifffile: single images, and the stacks of microscopes and ImageJ, whose pages are frames."""

import contextlib
import io
import itertools
import mmap
import struct
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path, PureWindowsPath
from typing import Any, NamedTuple
from xml.etree import ElementTree as ET

import numpy as np

from everypoint.data.video.cache import cached_per_file, stamp_of
from everypoint.data.video.decoding import ome, stack_axes
from everypoint.data.video.decoding.pixels import MAX_PIXELS, check_pixels, turned
from everypoint.data.video.decoding.stack_axes import UNSELECTED, Selection
from everypoint.data.video.paths import TIFF_SUFFIXES, UNREADABLE, bytes_of, shown
from everypoint.errors import InputError

MAX_PAGES = 200_000
MAX_XML_BYTES = 1 << 28
_PREMULTIPLIED, _STRAIGHT = 1, 2  # kinds of alpha
_UNITS = {2: "in", 3: "cm"}  # of the resolution
_WHITE_IS_ZERO, _BLACK_IS_ZERO, _RGB, _PALETTE, _YCBCR = 0, 1, 2, 3, 6  # photometric interpretations
_JPEG = 6, 7  # compressions whose decoder converts YCbCr
_DAMAGED = ValueError, LookupError, TypeError, ArithmeticError, RuntimeError, MemoryError, struct.error


class Page(NamedTuple):
    """Where one image is stored."""

    number: int  # among all pages of the file
    size: tuple[int, int]  # (H, W)
    samples: tuple[int, ...] = ()  # its part of each pixel, if the samples are channels or moments instead of colours
    skipped: int = 0  # images that lie between the pixels of that page and its own, without pages of their own


class Header(NamedTuple):
    """What the first page tells about all."""

    fields: dict[str, str]  # of ImageJ's description, or the attributes of the first element Pixels of OME-XML
    ome: bool = False
    pixel_size: tuple[float, float] = (0.0, 0.0)  # width and height by the tags of resolution; 0 without them
    unit: str = ""  # of these tags
    samples: int = 1  # per pixel


class Stack:
    """Decodes the pages of a file. Threads may share it, and so may forks, since its position is in their memory."""

    def __init__(self, path: Path) -> None:
        self._lock = threading.Lock()
        with open(path, "rb") as file:
            self._file = _tiff_file(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))

    def read(self, page: Page, name: str, *, as_labels: bool = False) -> np.ndarray:
        """An image as upright uint8, uint16 or float32 [H, W, 1, 3 or 4], with straight alpha.

        ``as_labels``, a single channel keeps its type and its values.
        """
        with self._lock, _decoding(name):
            return _decoded(self._file.pages[page.number], name, page.samples, page.skipped, as_labels=as_labels)


def is_tiff(data: bytes) -> bool:
    """Whether a file with this start is a TIFF."""
    return data.startswith((b"II", b"MM"))


def first_page(data: bytes, name: str, *, as_labels: bool = False, is_drawing: bool = False) -> np.ndarray:
    """Like :meth:`Stack.read`, for a file in memory. ``is_drawing``: it is a mask or paint, and not a frame."""
    with _decoding(name):
        return _decoded(_tiff_file(io.BytesIO(data)).pages.first, name, as_labels=as_labels, is_drawing=is_drawing)


@contextlib.contextmanager
def _decoding(name: str) -> Iterator[None]:
    try:
        yield
    except _DAMAGED as error:
        raise InputError(f"{name} cannot be decoded", shown(str(error)), UNREADABLE) from error


def _decoded(
    page: Any, name: str, samples: Sequence[int] = (), skipped: int = 0, *, as_labels: bool, is_drawing: bool = False
) -> np.ndarray:
    check_pixels(name, page.imagelength, page.imagewidth)
    if not 0 < page.size <= 4 * MAX_PIXELS:
        raise ValueError(f"it has {page.size} samples")
    if skipped:
        file, offset = page.parent, page.dataoffsets[0] + skipped * page.nbytes
        planes = file.filehandle.read_array(file.byteorder + page.dtype.char, page.size, offset).reshape(page.shaped)
    else:
        planes = page.asarray(squeeze=False, maxworkers=1)
    image = np.moveaxis(planes[:, 0], 0, 2).reshape(page.imagelength, page.imagewidth, -1)
    image = image[..., list(samples)] if samples else image
    if not (as_labels and image.shape[2] == 1 and page.photometric != _PALETTE):
        image = _as_shown(image, page, name, is_drawing=is_drawing)
    if image.shape[2] == 4 and _PREMULTIPLIED in page.extrasamples:
        opaque, alpha = np.iinfo(image.dtype).max, image[..., 3:]
        colours = image[..., :3] * (np.float32(opaque) / np.maximum(alpha, 1))
        image = np.dstack([colours.round().clip(max=opaque).astype(image.dtype), alpha])
    orientation = int(page.tags.valueof("Orientation", 1))
    return turned(image, orientation if orientation in range(1, 9) else 1)


def _as_shown(samples: np.ndarray, page: Any, name: str, *, is_drawing: bool) -> np.ndarray:
    """Grey, RGB or RGBA values that use the range of their type, from the stored ``samples`` [H, W, C].

    Signed, 32-bit and floating-point samples have no such range, and become float32.
    """
    kind, bits = page.photometric, page.bitspersample
    if samples.dtype not in (bool, np.uint8, np.uint16):
        return samples[..., : 3 if kind == _RGB else 1].astype(np.float32, casting="same_kind")
    if kind == _PALETTE and bits <= 8:
        palette = page.colormap.T
        return (palette >> 8 if palette.max() > 255 else palette).astype(np.uint8)[samples[..., 0].astype(np.uint8)]
    image = samples << (16 - bits) if bits > 8 else samples.astype(np.uint8) * (255 // (2**bits - 1))
    if kind == _BLACK_IS_ZERO and image.shape[2] == 2 and page.extrasamples in ((_PREMULTIPLIED,), (_STRAIGHT,)):
        return image[..., [0, 0, 0, 1]]
    if kind in (_WHITE_IS_ZERO, _BLACK_IS_ZERO, _PALETTE):
        return ~image[..., :1] if kind == _WHITE_IS_ZERO and bits <= 8 else image[..., :1]
    if kind == _RGB or (kind == _YCBCR and page.compression in _JPEG):
        alpha = _declared_alpha(page) or (3 if is_drawing and _has_drawn_alpha(image, page) else None)
        return image[..., [0, 1, 2, alpha]] if alpha and alpha < image.shape[2] else image[..., :3]
    raise InputError(f"{name} cannot be used", "its colours are not grey or RGB", "save it as grey, RGB or RGBA")


def _declared_alpha(page: Any) -> int | None:
    """The index of the sample that an RGB page declares as alpha, if there is one.

    tifffile declares any fourth plane as straight alpha, so that counts as a channel.
    """
    kinds = (_PREMULTIPLIED,) if page.shaped[0] > 1 else (_PREMULTIPLIED, _STRAIGHT)
    declared = (index for index, kind in enumerate(page.extrasamples, 3) if kind in kinds)
    return next(declared, None) if page.photometric == _RGB else None


def _has_drawn_alpha(image: np.ndarray, page: Any) -> bool:
    """Whether the undeclared fourth sample of a drawing is alpha, as in Photoshop. It is not if it hides everything."""
    if image.shape[2] < 4 or page.shaped[0] > 1:
        return False
    return bool(image[..., 3].any() or (image == image[0, 0]).all())


def _tiff_file(source: Any, *, for_axes: bool = False) -> Any:
    import tifffile  # only planning with TIFF files pays for the import

    # For the first kinds, tifffile would open other files, and for the last it would read all pages at once.
    kinds = ("ome", "mmstack", "ndtiff", "ndpi", *(() if for_axes else ("lsm", "scanimage")))
    flags: dict[str, Any] = {f"is_{kind}": False for kind in kinds}
    return tifffile.TiffFile(source, **flags)


@contextlib.contextmanager
def _pages_in(path: Path, *, for_axes: bool = False) -> Iterator[Any]:
    """The pages as tifffile lists them. Raises :class:`InputError` if the block finds it damaged."""
    try:
        with open(path, "rb") as file, _tiff_file(file, for_axes=for_axes) as opened:
            yield opened.pages
    except _DAMAGED as error:
        raise InputError(f"{shown(path.name)} is not a readable TIFF", "it is damaged or incomplete") from error


def is_stack(path: Path) -> bool:
    """Whether a file is a TIFF with more than one page of the same size, or with several frames in one page."""
    with contextlib.suppress(InputError, OSError):
        if path.suffix.lower() in TIFF_SUFFIXES:
            with _pages_in(path) as pages:
                if len(list(itertools.islice(_full_pages(pages), 2))) == 2:
                    return True
                is_described = pages.first.is_shaped or pages.first.is_imagej or pages.first.is_stk
            return is_described and len(pages_of(path)) > 1
    return False


def _full_pages(pages: Any) -> Iterator[Page]:
    """The pages that are no previews, and have the size of the first of them."""
    size = None
    with contextlib.suppress(*_DAMAGED):  # the end of the file is missing
        for number, page in enumerate(itertools.islice(pages, MAX_PAGES)):
            own = page.imagelength, page.imagewidth
            if not page.is_reduced and (size := size or own) == own and _is_complete(page):
                yield Page(number, own)


def _is_complete(page: Any) -> bool:
    return bool(page.dataoffsets[-1] + page.databytecounts[-1] <= page.parent.filehandle.size)


@cached_per_file(16)
def _all_pages(path: Path) -> list[Page]:
    with _pages_in(path) as pages:
        size = pages.first.imagelength, pages.first.imagewidth
        with contextlib.suppress(IndexError):
            pages[MAX_PAGES]  # unlike len, this reads no further
            raise InputError(f"{shown(path.name)} is refused", f"it has more than {MAX_PAGES} pages")
        with contextlib.suppress(*_DAMAGED):
            if pages.parent.is_uniform and pages[-1].shape == pages.first.shape and _is_complete(pages[-1]):
                return [Page(number, size) for number in range(len(pages))]  # parsing all takes 0.1 ms per page
        return list(_full_pages(pages)) or [Page(0, size)]


def pages_of(path: Path, selection: Selection = UNSELECTED) -> list[Page]:
    """The pages that follow each other in time, of one channel and plane. Previews of another size are left out.

    Raises :class:`InputError` if the file is damaged, or if it is unknown which of its pages are channels.
    """
    return [page for _, _, page in moments_of([path], selection)]


def moments_of(paths: Sequence[Path], selection: Selection = UNSELECTED) -> list[tuple[int, Path, Page]]:
    """The same for the files of one recording: each page with the number of its moment, from 0, and its file."""
    layouts = [_ome_layout(path) for path in paths]
    known = [layout for layout in layouts if layout]
    if len(paths) == len(known) and (len(paths) == 1 or any(len(layout.files) > 1 for layout in known)):
        plane, samples = _ome_plane(paths[0], known, selection)
        found = sorted(
            (moment, path, pages[number]._replace(samples=samples))
            for path, layout in zip(paths, known, strict=True)
            for pages in [{page.number: page for page in _all_pages(path)}]
            for moment, number in layout.pages.get(plane, {}).items()
            if number in pages
        )
        if found and len({moment for moment, _, _ in found}) == len(found):
            return [(moment - found[0][0], path, page) for moment, path, page in found]
    if len(paths) == 1:
        return [(moment, paths[0], page) for moment, page in enumerate(_by_axes(paths[0], selection)[0])]
    pages_in_turn = [(path, page) for path in paths for page in pages_of(path, selection)]
    return [(moment, path, page) for moment, (path, page) in enumerate(pages_in_turn)]


def _ome_plane(path: Path, layouts: Sequence[ome.Layout], selection: Selection) -> tuple[ome.Plane, tuple[int, ...]]:
    """The first plane of these files that fits the selection, and the sample if a colour is selected."""
    (z, c), samples = _split_colour(path, selection)
    planes = [plane for of in layouts for plane in of.pages if c in (None, plane[0]) and z in (None, plane[1])]
    if not planes:
        why = "it has no page of that channel and plane"
        raise InputError(f"{shown(path.name)} cannot be tracked", why, "check frames.channel and frames.plane")
    return min(planes), samples


def _split_colour(path: Path, selection: Selection) -> tuple[Selection, tuple[int, ...]]:
    """The selection among the pages of an OME-TIFF, and among their samples if its only channels are colours."""
    if selection.channel is None or (header := header_of(path)).samples == 1:
        return selection, ()
    if "C" in dict(ome.axes_of(header.fields, header.samples)):
        return selection, ()
    stack_axes.check_index("C", selection.channel, header.samples, shown(path.name))
    return selection._replace(channel=None), (selection.channel,)


def times_of(paths: Sequence[Path], selection: Selection = UNSELECTED) -> list[float] | None:
    """The seconds of the frames in these files by the times of their planes in OME-XML; None unless all have one.

    The files are stacks, or the single images of one series.
    """
    layout = _ome_layout(paths[0])
    if not layout or not layout.times or not {path.name for path in paths} <= {*layout.files, paths[0].name}:
        return None
    plane, _ = _ome_plane(paths[0], [layout], selection)
    first, noted = min(layout.pages[plane]), layout.times.get(plane, {})
    if is_stack(paths[0]):
        moments = [first + moment for moment, _, _ in moments_of(paths, selection)]
    else:
        places = {name: moment for moment, name in zip(sorted(noted), layout.files, strict=False)}
        moments = [places.get(path.name, -1) for path in paths]
    times = [noted[moment] for moment in moments if moment in noted]
    return [round(time - times[0], 9) for time in times] if len(times) == len(moments) and len(set(times)) > 1 else None


@cached_per_file(16)
def _by_axes(path: Path, selection: Selection) -> tuple[list[Page], list[str]]:
    """The selected image of each moment by the axes in the header, and warnings about the other images."""
    images, header, name, notes = _all_pages(path), header_of(path), shown(path.name), []
    if not header.fields and (other := metadata_path(path)) != path:
        why = f"its channels are described in {shown(other.name)}, which is missing or unreadable"
        raise InputError(f"{name} cannot be read", why, "put that file beside it, and keep the original names")
    with _pages_in(path, for_axes=True) as pages:
        first, stored = pages.first, pages.parent.filehandle.size
        axes, of_samples = stack_axes.page_axes(stack_axes.axes_of(pages.parent), first.size, name)
        axes = ome.axes_of(header.fields, header.samples) if header.ome else axes
        if len(images) == 1 and first.is_final:  # as ImageJ writes files from 4 GB on, and MetaMorph all
            count = min(stack_axes.length_of(axes), (stored - first.dataoffsets[0]) // first.nbytes, MAX_PAGES)
            images = [images[0]._replace(skipped=skipped) for skipped in range(count)] or images
        selects_colour = selection.channel is not None and first.samplesperpixel > 1 and "C" not in dict(axes)
        samples_are_images = of_samples not in "CS"  # tifffile stores an axis of three or four images like colours
        if selects_colour or samples_are_images:
            axes, samples = [*axes, (of_samples.replace("S", "C"), first.samplesperpixel)], range(first.samplesperpixel)
            images = [image._replace(samples=(sample,)) for image in images for sample in samples]
        elif of_samples == "C":
            images = [image._replace(samples=(0, 1, 2) if first.photometric == _RGB else (0,)) for image in images]
        elif _declared_alpha(first):
            notes.append("its fourth channel is declared as transparency, so its frames are shown over black")
    has_only_channels = [letter for letter, _ in axes] == ["C"]  # which is what tifffile calls an unnamed axis
    if has_only_channels and header.ome and selection.channel is None:
        axes, notes = [], ["its OME-XML has channels but no moments, so each channel counts as a frame"]
    if ".ome." in name.lower() and not header.fields:
        notes.append("its OME-XML is missing or damaged, so each page counts as a frame, even of another channel")
    chosen = stack_axes.choose(axes, len(images), name, selection)
    return [images[index] for index in chosen.images], notes + chosen.notes


def files_of_series(path: Path) -> list[str]:
    """The names of the files over which an OME-TIFF is split in time; at most one for any other file."""
    with contextlib.suppress(InputError, OSError):
        if layout := _ome_layout(path):
            return [name for name in map(_file_name, layout.files) if (path.parent / name).is_file()]
    return []


def notes_of(path: Path, selection: Selection = UNSELECTED) -> list[str]:
    """Warnings about the images of a file that are not tracked, or that are missing."""
    if layout := _ome_layout(path):
        header = header_of(path)
        axes = ome.axes_of(header.fields, header.samples)
        of_pages, _ = _split_colour(path, selection)
        notes = stack_axes.choose(axes, stack_axes.length_of(axes), shown(path.name), of_pages).notes if axes else []
        notes += stack_axes.missing_notes(
            len(pages_of(path, selection)), layout.moments if len(layout.files) == 1 else 0
        )
        note = "images, such as positions of the stage, and only the first is tracked; save each in a file of its own"
        notes += [f"it has {layout.images} {note}"] if layout.images > 1 else []
    else:
        notes = _by_axes(path, selection)[1]
    if any("incomplete" in note for note in notes) or not _is_cut_off(path):
        return notes
    return [*notes, f"the file is incomplete; its first {len(pages_of(path, selection))} frames are used"]


def _is_cut_off(path: Path) -> bool:
    """Whether the last page lacks pixels, or points to a further page."""
    with contextlib.suppress(InputError), _pages_in(path) as pages:
        file, is_complete = pages.parent, _is_complete(pages[-1])
        file.filehandle.seek(pages.next_page_offset)
        return not is_complete or any(file.filehandle.read(file.tiff.offsetsize))
    return True


def header_of(path: Path) -> Header:
    """The header of a file or of its series; an empty one if it cannot be read, which decoding explains."""
    with contextlib.suppress(InputError, OSError):
        with _pages_in(path) as pages:
            page = pages.first
            fractions = (page.tags.valueof(tag, (0, 1)) for tag in ("XResolution", "YResolution"))
            width, height = (units / pixels if pixels else 0.0 for pixels, units in fractions)
            unit, samples = _UNITS.get(page.tags.valueof("ResolutionUnit"), ""), max(1, page.samplesperpixel)
        if page.description.startswith("<"):
            root = _series_xml(path)
            pixels = None if root is None else root.find(".//{*}Pixels")
            return Header({} if pixels is None else pixels.attrib, ome=True, samples=samples)
        lines = page.description.splitlines() if page.description.startswith("ImageJ=") else []
        return Header(dict(line.partition("=")[::2] for line in lines), False, (width, height), unit)
    return Header({})


def _ome_layout(path: Path) -> ome.Layout | None:
    """Which page shows which moment; None if the file has no OME-XML that tells that."""
    return _cached_layout(path, *stamp_of(metadata_path(path)))


@cached_per_file(256)
def _cached_layout(path: Path, *_metadata_stamp: int) -> ome.Layout | None:
    if (own := _ome_xml(path)) is None or (root := _series_xml(path)) is None:
        return None
    pages = _all_pages(path)
    layout = ome.layout_of(root, path.name, own.get("UUID", "?"), pages[-1].number + 1, header_of(path).samples)
    if layout and layout.images == len(layout.files) == 1 and sum(map(len, layout.pages.values())) < len(pages):
        return None  # the recording went on after its XML was written
    return layout


@cached_per_file(256)
def metadata_path(path: Path) -> Path:
    """The file whose OME-XML describes this one: itself, or the one that it names."""
    root = _ome_xml(path)
    return path.parent / ((root is not None and _file_name(ome.metadata_file(root))) or path.name)


def _series_xml(path: Path) -> ET.Element | None:
    return _ome_xml(described) if (described := metadata_path(path)).is_file() else None


@cached_per_file(2)
def _ome_xml(path: Path) -> ET.Element | None:
    """The OME-XML in the first page of a TIFF, or in a companion file."""
    if path.suffix.lower() not in TIFF_SUFFIXES:
        return ome.parsed(bytes_of(path, MAX_XML_BYTES))
    with _pages_in(path) as pages:
        text = pages.first.description
    return ome.parsed(text[:MAX_XML_BYTES].encode()) if text.startswith("<") else None


def _file_name(written: str) -> str:
    """The name in a path of any system. The files of a series are only searched in its own folder."""
    return PureWindowsPath(written).name
