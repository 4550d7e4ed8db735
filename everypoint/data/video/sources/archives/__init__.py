"""Containers that hold the clips of a data set, read in place.

``lerobot``, ``hdf5`` and ``webdataset`` each list the ``members`` of a container. ``reading`` chooses among them, and
is the interface for the rest of everypoint. ``accounting`` turns each member into a clip, a failure or a notice.
``base`` has their types and limits, and ``lerobot_tables`` reads LeRobot's Parquet files.
"""
