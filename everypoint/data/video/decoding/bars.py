"""Find plain bars, mostly black, on two or four sides of the picture. They may contain a clock or subtitles."""

import cv2
import numpy as np

PLAIN = 20  # grey levels by which a bar differs from the corners of the frame at most; other pixels are lit
EVERY = 8  # every so many frames are examined
LIT = 0.25  # share of these frames in which a pixel of the picture is lit; fades and flashes are rarer
STEP = 0.3  # at a bar's edge the share of lit pixels in a line rises by this much
TEXT = 0.15  # share of lit pixels that the bars may have
MOVING = 0.05  # a line beside the edge is lit this much more often than a bar if the edge belongs to the scene
BLUR = 2  # pixels over which an edge may be blurred, or off centre


class BarDetector:
    """Find bars in frames that arrive one at a time."""

    def __init__(self, every: int = EVERY) -> None:
        self._every, self._count = every, 0
        self._lit = np.zeros((0, 0), np.int32)

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, uint8 [H, W, 3] RGB."""
        if self._count % self._every == 0:
            grey = cv2.cvtColor(np.ascontiguousarray(frame), cv2.COLOR_RGB2GRAY)
            bar = float(np.median(grey[[0, 0, -1, -1], [0, -1, 0, -1]]))
            lit = (grey < bar - PLAIN) | (grey > bar + PLAIN)
            self._lit = self._lit + lit if self._count else lit.astype(np.int32)
        self._count += 1

    def picture(self, size: tuple[int, int]) -> list[float] | None:
        """Left, top, right and bottom of the picture in raster pixels of a frame of ``size``; None without bars."""
        if not self._lit.size:
            return None
        often = self._lit / -(-self._count // self._every)
        (left, right), (top, bottom) = _between_bars(often), _between_bars(often.T)
        height, width = often.shape
        if (right - left, bottom - top) == (width, height):
            return None
        across, down = size[1] / width, size[0] / height
        return [round(edge, 2) for edge in (left * across, top * down, right * across, bottom * down)]


def picture_of(frames: np.ndarray, size: tuple[int, int]) -> list[float] | None:
    """The box of the picture between its bars, from a few of the frames uint8 [T, h, w, 3]; None without bars."""
    detector = BarDetector(every=1)
    for t in range(0, len(frames), -(-len(frames) // EVERY)):
        detector.add(frames[t])
    return detector.picture(size)


def _between_bars(often: np.ndarray) -> tuple[int, int]:
    """[first, end) of the columns between two bars of equal width, by how ``often`` each pixel [H, W] is lit."""
    share = (often > LIT).mean(axis=0)
    count, sides = len(share), np.stack([share, share[::-1]])
    widths = np.arange(BLUR + 1, count * 9 // 20 - BLUR)
    steps = (sides[:, widths + BLUR] - sides[:, widths - BLUR - 1]).min(axis=0)
    texts = sides.cumsum(axis=1)[:, widths - BLUR - 1].max(axis=0) / (widths - BLUR)
    steps = np.where(texts <= TEXT, steps, 0)
    if not len(steps) or steps.max() < STEP:
        return 0, count
    near = widths[steps.argmax()] + np.arange(-BLUR, BLUR + 1)
    first, last = near[(sides[:, near] - sides[:, near - 1]).argmax(axis=1)].tolist()
    mean = often.mean(axis=0)
    moves = min(mean[first - 1] - mean[0], mean[count - last] - mean[-1]) > MOVING
    return (0, count) if moves else (first, count - last)
