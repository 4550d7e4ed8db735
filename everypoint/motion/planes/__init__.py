"""The former recipe of ``motion-model``: CaDeX++'s couplings behind one homography per frame, trained on matches."""
