"""What the RGB values of a video mean: its primaries and transfer function, and the tone mapping of HDR.

HDR is tone-mapped when it is decoded, because networks, the viewer, PNG images and paint all expect SDR. With the HDR
tags kept, white paint would mean 10,000 nits in PQ.
"""

from __future__ import annotations

import re
from typing import NamedTuple

HDR = {"arib-std-b67": "HLG", "smpte2084": "PQ"}
WHITE_NITS = 203  # the reference white of ITU-R BT.2408
PEAK_NITS = 1000  # HLG's nominal peak, and the usual one of PQ; brighter light is clipped
KNEE = 0.5  # of reference white; darker light keeps its value, and highlights share the rest of the range

# The tags that ffmpeg prints, and that its filter setparams accepts
_COMMON = "bt709", "bt470m", "bt470bg", "smpte170m", "smpte240m"
_PRIMARIES = *_COMMON, "film", "bt2020", "smpte431", "smpte432"
_TRANSFERS = *_COMMON, "linear", "iec61966-2-1", "iec61966-2-4", "bt2020-10", "bt2020-12", *HDR


class Colours(NamedTuple):
    """Colour tags by ffmpeg's names. The matrix and the range are not among them, because decoding undoes these."""

    primaries: str = "bt709"
    transfer: str = "bt709"


BT709 = Colours()


def parse_colours(text: str) -> Colours:
    """The tags in ffmpeg's description of pixels. It prints one name if matrix, primaries and transfer share it.

    >>> parse_colours("(tv, bt709/smpte432/unknown, progressive)")
    Colours(primaries='smpte432', transfer='bt709')
    """
    if three := re.search(r"/([\w-]+)/([\w-]+)", text):
        primaries, transfer = three.groups()
    else:
        primaries = transfer = next((name for name in _COMMON if name in text), "")
    if primaries not in _PRIMARIES:
        primaries = "bt2020" if transfer in HDR else BT709.primaries
    return Colours(primaries, transfer if transfer in _TRANSFERS else BT709.transfer)


def tone_mapping(colours: Colours, planes: str) -> list[str]:
    """The filters from HDR to BT.709 with 8 bits. ``planes`` is ``gbrp``, or ``gbrap`` with alpha."""
    return [
        f"setparams=color_primaries={colours.primaries}:color_trc={colours.transfer}",
        f"zscale=transfer=linear:primaries=bt709:npl={WHITE_NITS}",
        f"format={planes}f32le",
        f"tonemap=mobius:param={KNEE}:desat=0:peak={PEAK_NITS / WHITE_NITS:.3f}",
        "zscale=transfer=bt709",
        f"format={planes}",
    ]
