"""The ways to query a fitted model. ``tracker`` chooses one, and ``readout`` maps points for all of them.

the model alone, by its own visibility   readout.model_tracks             omnimotion, cadex and their variants
with fitted confidence                   confidence.ConfidenceEstimator   models of long tracks without their video
and visibility from the frames           visibility.VisibilityVote        omnimotion-fast, omnimotion-raft, cadex-fast
with long tracks, templates and search   fusion.RefinedModelTracker       motion-model

``selection`` gives the tracks of ``visibility`` and ``fusion`` to the selection that ``quick`` uses too.
"""
