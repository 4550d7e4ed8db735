"""The results of a run with shards: Parquet files, and the data set that Python reads from them.

* ``layout`` names the files. ``clip_tables`` reads and writes the row of each clip, and ``track_files`` its tracks.
* ``assignment`` gives each clip its shard for good, and ``completeness`` compares the files with it.
* ``dataset.Dataset`` is what users hold, and ``batches`` collates its clips for torch.
* ``video_folders`` reads the results of a run without shards as such a data set.
* ``summary`` counts clips and groups failures. ``sources`` decodes a clip's frames again.
* ``report`` writes the page of a whole data set.

It imports the folders from ``config`` to ``applications``. ``pipeline/plan/shards/`` decides what is computed, and
``pipeline/shards/`` computes it.
"""
