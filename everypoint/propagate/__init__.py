"""Masks and paint that follow the surfaces of a video.

``annotations`` reads the user's images, and ``lookups`` finds for every pixel its place in an annotated frame. With
these, ``masks`` and ``paint`` fill the other frames, and ``result`` joins them.
"""
