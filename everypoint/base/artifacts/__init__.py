"""The files that stages write and read. They are written atomically and checked when read."""
