"""All that ``draft``, ``chain``, ``quick`` and ``best`` do. Begin with ``clip.py``, then ``quick_and_best.py``."""
