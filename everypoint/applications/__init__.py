"""What people make of tracks. It imports the folders from ``config`` to ``motion``.

inspection/       what a fit has learned from, for one pair of frames
measure/          speeds, distances and angles
reconstruction/   cameras, and the depth of the static scene
exports/          files for other programs
report/           the report and the overlays
segmentation/     objects and their masks
propagate/        masks and paint, carried through a video

Begin with the guide of the one that you need.
"""
