"""Visibility, confidence and expected error: one ``regression``, on predictors that each method collects.

Those of ``quick`` and ``best`` are in ``flow_predictors``. ``draft`` has its own, and so has ``motion.inference``.
``history`` then decides the visibility of ``quick`` and the models.
"""
