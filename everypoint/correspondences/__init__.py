"""What belongs together in two frames. It imports ``config``, ``base`` and ``data``.

flow/       optical flow: DIS and RAFT
features/   dense appearance features: ResNet, DINO and DINOv2
filter/     the cycle and appearance filter, which turns flows into a table of matches

Begin with ``flow/base``, then ``filter/filter``. Matches from trackers such as CoTracker are in
``supervision/sources``.
"""
