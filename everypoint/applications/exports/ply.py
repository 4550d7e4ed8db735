"""Coloured point clouds in the format PLY."""

import numpy as np

PROPERTIES = "float x", "float y", "float z", "uchar red", "uchar green", "uchar blue"


def ply_text(points: np.ndarray, colours: np.ndarray) -> str:
    """The file of points [N, 3] with RGB colours uint8 [N, 3]."""
    header = ["ply", "format ascii 1.0", f"element vertex {len(points)}", *(f"property {of}" for of in PROPERTIES)]
    vertices = zip(points.tolist(), colours.tolist(), strict=True)
    rows = [f"{x:.7g} {y:.7g} {z:.7g} {r} {g} {b}" for (x, y, z), (r, g, b) in vertices]
    return "\n".join([*header, "end_header", *rows, ""])
