"""The jobs of a run with shards, which ``plan/shards/`` plans and whose files ``everypoint/dataset/`` describes.

* ``job`` goes through the clips of one shard. ``store`` journals each result, and publishes all as Parquet files.
* Clips are decoded and tracked in a child process, so that a crash costs one clip. ``supervisor`` starts and restarts
  it, ``worker`` is its main program, and ``tracking`` tracks one clip.
"""
