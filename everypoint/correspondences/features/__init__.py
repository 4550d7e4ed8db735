"""Dense appearance features. ``base`` has the interface; ``vit`` is DINO and DINOv2."""
