"""Re-detection by features: finding a lost point in other frames.

``matcher`` searches near the place where it is expected. ``semantic`` comes last and needs no track to confirm it: it
places what all else has left lost, by DINOv2.
"""
