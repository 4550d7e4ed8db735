# Used whenever no other --workflow-profile is named, also on top of a site's --profile.
# On one machine, the Snakefile adds limits: all its cores, its memory, and one GPU job at a time (--resources gpu=N).
keep-going: true # a video that fails never stops the others
rerun-incomplete: true # what a killed run left behind is made again
rerun-triggers: [mtime, params, input] # for the training of PIPs++; keys decide for all else, see docs/reruns.md
max-checksum-file-size: 0
scheduler: greedy # the ILP solver is slow for thousands of jobs, and fails if the path of TMPDIR has a space
nolock: true # a killed run would leave the lock behind; the Snakefile holds one that ends with the process
# All but source-cache, which Snakemake would keep in the home folder. That may be read-only or full.
shared-fs-usage: [persistence, input-output, software-deployment, software-deployment-cache, sources, storage-local-copies]
