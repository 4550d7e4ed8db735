# Used whenever no other --workflow-profile is named: one machine, all of its cores, one GPU job at a time.
# The settings of a --profile take precedence, and on a cluster neither cores nor gpu applies.
cores: all
resources:
  gpu: 1 # --resources gpu=N with N of them: each job takes a free one; with device: cpu no job counts
  # mem_mb: what this machine has, unless a number is given here
keep-going: true # a video that fails never stops the others
rerun-incomplete: true # what a killed run left behind is made again
rerun-triggers: [mtime] # keys decide what runs again, see docs/reruns.md
max-checksum-file-size: 0
scheduler: greedy # the ILP solver is slow for thousands of jobs, and fails if the path of TMPDIR has a space
retries: 0 # on one machine a second try of the same input fails alike; profiles/slurm tries again
nolock: true # a killed run would leave the lock behind; the Snakefile holds one that ends with the process
latency-wait: 5
# All but source-cache, which Snakemake would keep in the home folder. That may be read-only or full.
shared-fs-usage: [persistence, input-output, software-deployment, software-deployment-cache, sources, storage-local-copies]
