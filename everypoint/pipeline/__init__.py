"""What runs the steps on videos, here or on a cluster. It imports all folders but ``interfaces``.

stages/          one module per rule of the workflow
plan/            the jobs of a run; ``plan/resources/`` has their SLURM requests, and ``plan/cluster/`` submits them
jobs/            inside a job: devices, locks, signals and estimated costs
clip/            one opened video, which the workflow, Python and the viewer share
shards/          many clips per job; ``everypoint/dataset/`` has their Parquet files

Begin with the guide of ``stages/``.
"""
