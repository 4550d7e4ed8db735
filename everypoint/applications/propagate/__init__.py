"""Masks and paint that follow the surfaces of a video.

``annotations`` reads the user's images, and ``lookups`` finds for every pixel its place in an annotated frame. With
these, ``masks`` fills the other frames. ``paint`` follows tracks instead, and ``result`` joins annotated frames.
"""
