"""Parts: the shares of one work that several jobs do, named ``1of4`` ... ``4of4``."""


def part_of(name: str) -> tuple[int, int]:
    """``"2of4"`` as (index from 0, number of parts)."""
    index, count = name.split("of")
    return int(index) - 1, int(count)


def part_range(count: int, part: int, parts: int) -> range:
    """Which of ``count`` things are those of ``part`` (from 0): neighbours, in each part as many, or one more."""
    return range(count * part // parts, count * (part + 1) // parts)
