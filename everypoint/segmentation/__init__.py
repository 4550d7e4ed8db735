"""Objects: masks in all frames from clicks, boxes or drawn masks in a few. See docs/objects.md.

``prompts`` reads what people have marked. ``follow`` segments one object's key frames with ``sam2``, in the crops of
``views``, and ``carry`` fills the frames between them. ``segment`` does so for all objects, with the files of
``stored``. ``objects`` holds their masks, and writes the results.
"""
