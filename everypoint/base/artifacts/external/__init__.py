"""The one reader of tracks that other programs have saved, for ``evaluate``, annotations and training.

* ``names``: what trackers call their arrays.
* ``torch_files``: the content of a file of ``torch.save``, also for weights.
* ``containers``: the named arrays of a file or folder, whatever its format.
* ``visibility``: booleans, probabilities and logits as one probability.
* ``tracks``: :func:`~everypoint.base.artifacts.external.tracks.read_external_tracks`, which combines them.

A file does not tell which axis counts the frames, or whether x comes first. Callers test that against what they know:
:mod:`everypoint.evaluate.query_check` uses the queries, and :mod:`everypoint.evaluate.video_check` the video.
"""
