"""What the RGB values of a video mean: its primaries and transfer function, and the tone mapping of HDR.

HDR is tone-mapped when it is decoded, because networks, the viewer, PNG images and paint all expect SDR. With the HDR
tags kept, white paint would mean 10,000 nits in PQ.
"""

import functools
from typing import NamedTuple

import cv2
import numpy as np

HLG, PQ, BT2020 = 18, 16, 9
HDR = {HLG: "HLG", PQ: "PQ"}
WHITE_NITS = 203  # the reference white of ITU-R BT.2408
PEAK_NITS = 1000  # HLG's nominal peak, and the usual one of PQ; brighter light is clipped
KNEE = 0.5  # of reference white; darker light keeps its value, and highlights share the rest of the range
DISPLAY_GAMMA = 2.4  # ITU-R BT.1886

_PRIMARIES = 1, 4, 5, 6, 7, 8, BT2020, 11, 12
_TRANSFERS = 1, 4, 5, 6, 7, 8, 11, 13, 14, 15, *HDR
_FROM_P3 = (1.2249, -0.2249, 0), (-0.0421, 1.0421, 0), (-0.0196, -0.0786, 1.0983)
_FROM_BT2020 = (1.660491, -0.587641, -0.07285), (-0.12455, 1.1329, -0.008349), (-0.018151, -0.100579, 1.11873)
_TO_BT709 = {BT2020: _FROM_BT2020, 11: _FROM_P3, 12: _FROM_P3}  # for linear light; other primaries are near BT.709


class Colours(NamedTuple):
    """Colour tags by their numbers in ITU-T H.273. Decoding undoes the matrix and the range."""

    primaries: int = 1
    transfer: int = 1


BT709 = Colours()


def known_colours(primaries: int, transfer: int) -> Colours:
    """The tags of a video, with the usual ones in place of missing and exotic ones."""
    if primaries not in _PRIMARIES:
        primaries = BT2020 if transfer in HDR else BT709.primaries
    return Colours(primaries, transfer if transfer in _TRANSFERS else BT709.transfer)


def tone_mapped(frame: np.ndarray, colours: Colours) -> np.ndarray:
    """Convert an HDR frame uint16 [H, W, 3 or 4] to BT.709, uint8. PyAV's FFmpeg lacks the filter zscale for that."""
    light = _light_of_values(colours.transfer).take(frame[..., :3])
    if colours.primaries in _TO_BT709:
        light = cv2.transform(light, np.array(_TO_BT709[colours.primaries], np.float32))
    brightest = functools.reduce(cv2.max, cv2.split(light)).clip(min=KNEE)
    light = cv2.multiply(light, cv2.merge([_compressed(brightest) / brightest] * 3))
    rgb = cv2.convertScaleAbs(cv2.pow(light.clip(1e-9, 1, out=light), 1 / DISPLAY_GAMMA), alpha=255)
    return rgb if frame.shape[2] == 3 else np.dstack([rgb, (frame[..., 3] // 257).astype(np.uint8)])


def _compressed(light: np.ndarray) -> np.ndarray:
    """Light above the knee after the Möbius curve of FFmpeg's filter tonemap, which maps the peak to 1."""
    peak = PEAK_NITS / WHITE_NITS
    a = -(KNEE**2) * (peak - 1) / (KNEE**2 - 2 * KNEE + peak)
    b = (KNEE**2 - 2 * KNEE * peak + peak) / (peak - 1)
    return (b + KNEE) ** 2 / (b - a) * (light + a) / (light + b)


@functools.cache
def _light_of_values(transfer: int) -> np.ndarray:
    """The displayed light of all 16-bit values by ITU-R BT.2100, float32 [65536], in units of reference white."""
    signal = np.linspace(0, 1, 2**16)
    if transfer == HLG:
        scene = np.where(signal <= 0.5, signal**2 / 3, (np.exp((signal - 0.55991073) / 0.17883277) + 0.28466892) / 12)
        nits = PEAK_NITS * scene**1.2
    else:
        power = signal ** (1 / 78.84375)
        nits = 10_000 * ((power - 0.8359375).clip(min=0) / (18.8515625 - 18.6875 * power)) ** (1 / 0.1593017578125)
    return (nits / WHITE_NITS).astype(np.float32)
