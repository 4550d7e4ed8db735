# Every job through sbatch: snakemake --workflow-profile slurm. docs/slurm.md tells how; this is what you may edit, here or
# in a copy of this folder (--workflow-profile path/of/the/copy). Options of the command line win over what is said here.

# --- your cluster
slurm-partition-config: partitions.yaml # beside this file: the names of your partitions
# The account, the QOS and the kind of GPU are under default-resources.

# --- how many jobs, and how large those are that do not say so themselves; a second try asks for twice as much
jobs: 100 # in the queue or running at once
local-cores: 2 # for the few small rules that run beside the driver: queries, evaluate, report
default-resources:
  mem_mb: 4000 * attempt
  runtime: 60 * attempt # minutes
  disk_mb: 1000 # never requested from SLURM; Snakemake's default would look at every input of every job
  # slurm_account: "'name'"
  # qos: "'normal'"
  # mem_mb_per_cpu: 4000 # if your site counts memory per core: a job then requests as many cores as its memory needs
  # The next two apply only to the jobs that use a GPU.
  # gpu_model: "'h200'" # if not any kind will do, as `sinfo -o %G` names it
  # gres: "'gpu:h200:1'" # or "'gpu:1'", for a site that wants --gres; "'shard:2'" or "'mps:50'" for a part of a GPU

# --- what to do when something goes wrong
# A bad input or a refused request is not retried. A job with an unusable GPU is, on another node.
retries: 2 # only ever here: in a rule they would multiply, since the Snakemakes inside of a job read rules too
keep-going: true # a video that fails never stops the others
rerun-incomplete: true # what a killed run left behind is made again
slurm-requeue: true # after a preemption or the death of a node SLURM starts the job again, under its old number
latency-wait: 60 # s for files to show up on a network file system
# The Snakefile locks a file instead (.snakemake/everypoint/run.lock) for as long as the driver lives, on whatever machine:
# after a crash there is nothing to unlock. Where flock does not reach other nodes, a heartbeat stops a second driver.
nolock: true

# --- as in profiles/default
rerun-triggers: [mtime, params, input]
max-checksum-file-size: 0
scheduler: greedy # the ILP solver is slow for thousands of jobs, and fails if the path of TMPDIR has a space
shared-fs-usage: [persistence, input-output, software-deployment, software-deployment-cache, sources, storage-local-copies]

# --- how the driver asks for its jobs
executor: slurm
# squeue works with and without accounting: the driver asks three times per MinJobAge, for which SLURM remembers a
# finished job. The default, sacct, fails where accounting is off.
slurm-status-command: squeue
slurm-init-seconds-before-status-checks: 20
