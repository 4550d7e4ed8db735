"""Semantic re-detection: DINOv2 recognises a foot in another pose, where flows and templates have lost it.

candidates   the places of each key frame that are most like a point
shifts       where a place's neighbours go from one key frame to the next
search       chooses a path through them, carries it to the frames between, and rates it
"""
