"""A file system that fails for a moment, as those of networks do."""

import builtins
import errno
import io
import itertools
import os
import re
import sys

from everypoint.base.artifacts import read_errors

OF_THE_RUN = re.compile(r"(^|/)(results|place\d+)/")


def fail_reads(failing, patch=setattr):
    """Count the files of videos and results that are opened for reading, and fail those with these numbers."""
    numbers = itertools.count()

    def disturbed(function):
        def call(path, *arguments, **named):
            mode = arguments[0] if arguments else named.get("mode", "r")
            if "r" in mode and OF_THE_RUN.search(str(path)) and next(numbers) in failing:
                raise OSError(errno.EIO, os.strerror(errno.EIO), str(path))
            return function(path, *arguments, **named)

        return call

    patch(read_errors, "PAUSES_SECONDS", (0, 0))
    patch(builtins, "open", disturbed(open))
    patch(io, "open", builtins.open)
    if parquet := sys.modules.get("pyarrow.parquet"):
        patch(parquet, "ParquetFile", disturbed(parquet.ParquetFile))
