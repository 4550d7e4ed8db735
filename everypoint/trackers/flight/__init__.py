"""Follows small things by their motion, when they blur and spin too much for any template.

``launch`` decides whether a query lies on such a thing. ``background`` finds the blobs that differ from the frames
around, and ``path`` the smoothest way through them. Begin with ``following``, which joins these.
"""
