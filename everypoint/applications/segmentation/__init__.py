"""Objects: masks in all frames from clicks, boxes or drawn masks in a few. See docs/objects.md.

``prompts`` holds what people have marked, and ``history`` divides it into anchors and corrections. ``follow`` takes one
object through these steps. A ``sweep`` segments key frames with ``sam2``, in the crops of ``views``, and ``carry``
fills the frames between them. ``steady`` removes their flicker. ``corrections`` applies a click to its frame, and
``spread`` to the others. ``segment`` does so for all objects, with the files of ``stored`` and the numbers of
``numbering``. ``masks`` holds the results, ``matting`` solves their edges, ``files`` writes them, and ``objects``
offers all this to users.
"""
