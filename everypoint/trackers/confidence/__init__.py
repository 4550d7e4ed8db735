"""Visibility, confidence and expected error of ``draft``, the motion models and DINOv2's matches.

One ``regression`` weighs the predictors that each of them collects.
``quick`` gets all three from :mod:`everypoint.trackers.selection`.
"""
