# Edit this for your cluster: which partition a job goes to. `sinfo -o "%P %l %G"` lists yours.
#
# Every job goes to the partition that it fits best: one that asks for GPUs to one with max_gpu, one that asks for none
# (all of them, with `device: cpu`) to one without, or else to any. A job that needs more than a partition's limit goes to
# another one, and requests at most the longest time that one allows. Time limits come from sinfo; max_runtime lowers them.
# Further limits: max_mem_mb, max_threads, max_nodes, available_gpu_models. Another file without editing this one:
# --slurm-partition-config FILE.
partitions:
  cpu:
    max_gpu: 0
    # max_runtime: 2d
  gpu:
    max_gpu: 8 # of one node
    # max_runtime: 1d
  # A partition whose jobs give way to others is as good: they save, wait for their turn and go on. It has to requeue them.
  # spare:
  #   max_gpu: 8
