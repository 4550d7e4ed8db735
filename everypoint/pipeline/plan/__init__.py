"""Which jobs a configuration needs, in what order, and what they cost. Begin with ``plan``, then ``rules``.

Planning loads no torch and decodes nothing. Only ``in_process`` runs stages.

lists/       lists of clips
resources/   requests for time, memory and GPUs
cluster/     all workarounds for SLURM and its plug-in
shards/      plans a run with many clips per job
display/     shows how far a run is
patches/     changes how Snakemake starts jobs
"""
