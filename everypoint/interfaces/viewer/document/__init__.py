"""What people make of one video: points, objects, paint and measures. All tabs show and edit the same document.

* ``items`` tells what it contains, and ``merge`` is the one rule for changes that meet.
* ``document`` has the items, their history and Save. ``points_file``, ``files`` and ``paint_folder`` read and write
  each kind, and ``point_edits`` follows points through new names. ``frames_in_use`` gives the points to trackers.
* ``recovery`` keeps what is not saved. ``owner`` and ``fingerprint`` recognise its video, and ``legacy`` finds what
  earlier releases have kept.
"""
