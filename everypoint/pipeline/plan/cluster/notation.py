"""Reads times and sizes as SLURM writes them."""

import math
import re

TIME = re.compile(r"(?:(?P<days>\d+)-)?(?P<clock>\d+(?::\d+){0,2})")
TIME_WITH_UNITS = re.compile(r"(?:\d+(?:\.\d+)? ?[dhms] ?)+")  # Snakemake's notation, such as 1d12h
MINUTES_PER_UNIT = {"d": 24 * 60, "h": 60, "m": 1, "s": 1 / 60}
SIZE = re.compile(r"(?P<number>\d+(?:\.\d+)?) ?(?:(?P<unit>[KMGT])(?:i?B)?)?", re.IGNORECASE)
UNLIMITED = ("infinite", "unlimited", "inf")


def minutes_in(text: str) -> float | None:
    """The minutes of ``M``, ``M:S``, ``H:M:S``, ``D-H``, ``D-H:M``, ``D-H:M:S`` or ``4h``; None for any other text."""
    if text.lower() in UNLIMITED:
        return math.inf
    if TIME_WITH_UNITS.fullmatch(text):
        parts = re.findall(r"([\d.]+) ?([dhms])", text)
        return math.ceil(sum(float(number) * MINUTES_PER_UNIT[unit] for number, unit in parts))
    if not (found := TIME.fullmatch(text)):
        return None
    numbers = list(map(int, found["clock"].split(":")))
    units = "hms" if found["days"] or len(numbers) == 3 else "ms"
    clock = sum(number * MINUTES_PER_UNIT[unit] for number, unit in zip(numbers, units, strict=False))
    return int(found["days"] or 0) * MINUTES_PER_UNIT["d"] + math.ceil(clock)


def megabytes_in(text: str) -> float | None:
    """The megabytes of ``4000`` or ``4G``, where each unit is 1,024 of the one before; None for any other text."""
    if text.lower() in UNLIMITED:
        return math.inf
    if not (found := SIZE.fullmatch(text)):
        return None
    return math.ceil(float(found["number"]) * 1024.0 ** ("KMGT".index((found["unit"] or "M").upper()) - 1))
