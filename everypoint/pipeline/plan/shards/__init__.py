"""Plans a run with shards, in which one job tracks many clips.

Snakemake's graph has one job per outdated shard and knows nothing of clips. It deletes the outputs of a job that starts
or fails, so the Parquet files are no outputs: each job ends with a marker file that is new in every run.

* ``tasks`` tells what a clip's result depends on.
* ``planner`` compares these with the tables, and finds the outdated shards. ``estimate`` tells what they cost.
* ``orders`` are the files from which jobs learn their clips, so that no job looks at the others.
* ``workflow`` is what the rules call. ``progress`` counts finished clips, and ``view`` shows that in a terminal.
"""
