"""Find the plain colours in a picture of a mask, also behind soft edges and lossy compression."""

import cv2
import numpy as np

# The colours of DAVIS and Pascal VOC: the bits of an index go to red, green and blue in turn, from the highest bit down
PALETTE = (np.arange(256)[:, None, None] >> np.arange(9).reshape(3, 3).T & 1).dot([128, 64, 32]).astype(np.uint8)
WHITE = 0xFFFFFF
BACKGROUNDS = np.array([[0, 0, 0], [68, 1, 84]], np.uint8)  # black, and 0 in matplotlib's default colours
NOISE = 40  # levels of 255 that compression adds at edges; the colours of common data sets are 64 apart
DRIFT = 12  # levels by which it changes a plain area
BLEND = 32  # a soft edge reaches at least this level; lower ones are ids
_SQUARE = np.ones((3, 3), np.uint8)


def packed(colours: np.ndarray) -> np.ndarray:
    """One number int32 [...] per colour uint8 [..., 3]."""
    return colours[..., 0].astype(np.int32) << 16 | colours[..., 1].astype(np.int32) << 8 | colours[..., 2]


def is_blended(values: np.ndarray) -> bool:
    """Whether most values [H, W] below 2^24 occur mainly on slopes. A thin object is a ridge, not a slope."""
    image = values.astype(np.float32)
    sloped, counts = np.unique(
        values[(cv2.erode(image, _SQUARE) < image) & (image < cv2.dilate(image, _SQUARE))], return_counts=True
    )
    if len(sloped) < 2:
        return False
    used, totals = np.unique(values, return_counts=True)
    blends = sloped[2 * counts > totals[np.searchsorted(used, sloped)]]
    return bool(len(blends) > 1 and 2 * len(blends) >= len(used) - 1 and blends[-1] >= BLEND)


def plain_colours(
    image: np.ndarray, known: list[np.ndarray], opaque: np.ndarray | None, *, lossy: bool
) -> np.ndarray | None:
    """The packed colour int32 [H, W] of each pixel's object, and 0 for the background; None for a photograph.

    Args:
        image: uint8 [H, W, 3], black where it is transparent. A cut-out counts as one white object.
        known: colours of earlier pictures, which replace nearly equal ones. New ones are added.
        opaque: bool [H, W], if the picture has transparency.
        lossy: whether compression has changed its colours.
    """
    drift = DRIFT if lossy else 0
    background = _background(image, drift)
    if not lossy and not is_blended(exact := packed(image)):
        return np.where(exact == packed(background), 0, exact)
    contrast = _apart(image, background)
    square = np.ones((5, 5), np.uint8) if lossy else _SQUARE  # compression spreads colours over two pixels
    flat = cv2.morphologyEx(image, cv2.MORPH_GRADIENT, square).max(-1) <= drift // 2
    drawn = contrast > (NOISE if lossy else 0)
    if lossy and not drawn.all() and np.median(contrast[~drawn]) > DRIFT // 3:  # shadows, which are not quite black
        return None
    core = cv2.erode(drawn.astype(np.uint8), np.ones((17, 17) if lossy else (5, 5), np.uint8)) > 0
    if core.any() and flat[core].mean() < 0.5:
        found = opaque if opaque is not None else None if background.any() else _cut_out(contrast, drawn)
        return None if found is None else np.where(found, WHITE, 0).astype(np.int32)
    if contrast.max() <= NOISE:
        return np.zeros(contrast.shape, np.int32)
    plain = flat & (contrast > NOISE)
    return _objects(image, contrast, plain if plain.any() else contrast == contrast.max(), background, known)


def _apart(colours: np.ndarray, other: np.ndarray) -> np.ndarray:
    """The largest absolute difference between two colours in any channel."""
    return np.abs(colours.astype(np.int16) - other).max(-1)


def _commonest(colours: np.ndarray) -> np.ndarray:
    """The most frequent of colours [N, 3]."""
    _, first, counts = np.unique(packed(colours), return_index=True, return_counts=True)
    return colours[first[counts.argmax()]]


def _background(image: np.ndarray, drift: int) -> np.ndarray:
    """The background colour: one of ``BACKGROUNDS`` if the image has it, else the commonest along the border."""
    for colour in BACKGROUNDS:
        near = cv2.inRange(image, colour.astype(float) - drift, colour.astype(float) + drift)
        if (cv2.erode(near, _SQUARE) if drift else near).any():
            return colour
    return _commonest(np.concatenate([image[0], image[-1], image[:, 0], image[:, -1]]))


def _cut_out(contrast: np.ndarray, drawn: np.ndarray) -> np.ndarray | None:
    """The one object of a picture on black that has no plain colour; None if it is a whole frame, perhaps with bars."""
    _, _, width, height = cv2.boundingRect(drawn.astype(np.uint8))
    if (height == drawn.shape[0] or width == drawn.shape[1]) and drawn.sum() > 0.9 * width * height:
        return None
    rim = drawn & (cv2.erode(drawn.astype(np.uint8), _SQUARE) == 0)
    feathered = np.median(contrast[rim]) <= contrast[drawn].min() + DRIFT
    return contrast > contrast.max() // 2 if feathered else drawn


def _objects(
    image: np.ndarray, contrast: np.ndarray, plain: np.ndarray, background: np.ndarray, known: list[np.ndarray]
) -> np.ndarray:
    """Give each pixel the packed colour of the nearest plain area, or 0 if it has under half of its contrast."""
    from scipy.ndimage import distance_transform_edt  # which takes longer to import than a mask takes to read

    left, objects = image[plain], np.zeros((plain.sum(), 3), np.uint8)
    places = np.arange(len(left))
    while len(left):
        colour = _commonest(left)
        same = _apart(left, colour) <= NOISE
        usual = np.array([(255, 255, 255), *(() if background.any() else PALETTE[1:BLEND]), *known], np.uint8)
        if (apart := _apart(usual, colour)).min() > DRIFT:
            known.append(colour)
        objects[places[same]] = colour if apart.min() > DRIFT else usual[apart.argmin()]
        left, places = left[~same], places[~same]
    colours = np.zeros_like(image)
    colours[plain] = objects
    colours = colours[*distance_transform_edt(~plain, return_distances=False, return_indices=True)]
    return np.where(2 * contrast > _apart(colours, background), packed(colours), 0)
