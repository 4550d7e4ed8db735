"""Re-detection by features: finding a lost point in other frames, and continuing its track from there.

matcher           near the place where it is expected                  quick, best
by_mutual_match   anywhere, if the match leads back and is unique      the fast models, and their long tracks
loop              splices the tracks from such matches into the old ones

``semantic`` comes last and needs no track to confirm it: it places what all these have left lost, by DINOv2.
"""
