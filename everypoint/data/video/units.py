"""Units of length and time, as the headers of videos and of tables spell them."""

import re

MICROMETRES = {"um": 1.0, "mm": 1e3, "cm": 1e4, "m": 1e6, "km": 1e9, "in": 25400.0, "ft": 304800.0}  # units of measures
_WORDS = {"micron": "um", "inch": "in", "inches": "in", "foot": "ft", "feet": "ft"}
_LENGTHS = MICROMETRES | {"nm": 1e-3} | {word: MICROMETRES[symbol] for word, symbol in _WORDS.items()}
_PREFIXES = {"nano": "n", "micro": "u", "milli": "m", "centi": "c", "kilo": "k", "": ""}
_SECONDS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "min": 60.0, "minute": 60.0, "h": 3600.0}
_SECONDS |= {"hr": 3600.0, "hour": 3600.0, "d": 86400.0, "day": 86400.0}


def micrometres(unit: str) -> float | None:
    """The size of a unit of length; None for pixels and for unknown units.

    >>> micrometres("microns"), micrometres("Millimeter"), micrometres("pixel")
    (1.0, 1000.0, None)
    """
    return _size(unit, "met(?:er|re)", "m", _LENGTHS)


def seconds(unit: str) -> float | None:
    """The size of a unit of time; None for frames and for unknown units."""
    return _size(unit, "sec(?:ond)?", "s", _SECONDS)


def _size(unit: str, word: str, symbol: str, sizes: dict[str, float]) -> float | None:
    name = re.sub(r"\\u00b5|&#181;|&#xb5;|[\u00b5\u03bc]", "u", unit.strip().lower())  # ImageJ escapes the micro sign
    if long := re.fullmatch(f"(.*?){word}s?", name):
        name = _PREFIXES.get(long[1], long[1]) + symbol
    return sizes.get(name) or (sizes.get(name.removesuffix("s")) if len(name) > 2 else None)
