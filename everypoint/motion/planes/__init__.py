"""The former recipe of ``motion-model``: CaDeX++'s couplings behind one homography per frame, trained on matches.

Two sets of RAFT weights compete, because neither wins on all clips. Depth order marks a point as occluded only where
the model fits its track well.
"""
