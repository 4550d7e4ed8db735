"""Files of the clicks, boxes and outlines that mark objects. See docs/objects.md.

``reading`` chooses a reader: ``table``, whose header ``columns`` interprets, or one of ``formats``. Each gives
detections, of which ``identities`` makes the marks of objects. ``saving`` changes a user's table.
"""
