"""The model of kind ``planes``: CaDeX++'s couplings behind one homography per frame. Stored models have it."""
