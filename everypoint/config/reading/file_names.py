"""Which names Windows refuses, after Microsoft's page "Naming Files, Paths, and Namespaces"."""

import re

_DEVICE = re.compile(r"(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[1-9¹²³]) *(\..*)?", re.IGNORECASE | re.DOTALL)


def windows_refuses(name: str) -> str:
    """Why no file or folder can have this name on Windows; empty if one can."""
    if forbidden := re.search(r'[<>:"/\\|?*\x00-\x1f]', name):
        return f"Windows allows no {forbidden[0]!r} in a name"
    if _DEVICE.fullmatch(name):
        return f"Windows reserves the name {name.partition('.')[0]} for a device"
    if name.endswith((".", " ")) and name not in (".", ".."):
        return "Windows drops dots and spaces at the end of a name"
    return ""
