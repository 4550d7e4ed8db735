"""Trackers that need no motion model. They import the folders from ``config`` to ``evaluate``.

quick/, live/, draft/, chain   one place per method
trained/                       PIPs++, CoTracker, AllTracker and plug-ins
alignment/, chaining/, confidence/, redetection/, rigid/, selection/, windows/   shared with the motion models
sweep/                         leads ``live``, ``draft`` and ``quick`` through a video, and keeps their checkpoints
revisit/                       finds points again by matching whole frames
flight/                        follows small things by their motion, for ``quick``
bundled                        lets newly trained weights stand in for the bundled ones
anchored, stretches, fusion    track points between their labels; ``next_label`` proposes a further one
appearance/                    learns from these labels, for ``quick``
blocks, corrections, dense, refill   what can be done with any tracker
causal, exposure               the interface of trackers that follow a stream, and their guard against bad exposure

Begin with ``clip``, which opens a preset's tracker for a video, and then ``quick/step_tracker``.
"""
