"""What the messages of SLURM and of its plug-in mean, and which setting a user must change."""

import re

OUTAGE = re.compile(
    r"unable to contact|timed out|temporarily|try again|standby mode|zero bytes were|connection (refused|reset)",
    re.IGNORECASE,
)
FULL_QUEUE = re.compile(r"(Max|Grp)SubmitJob")
# Reasons of squeue for which a job would wait for ever. SLURM accepts such jobs unless the site enforces its limits
# at submission (EnforcePartLimits, DenyOnLimit).
NEVER_STARTS = re.compile(
    r"PartitionTimeLimit|PartitionConfig|(QOS|Assoc)Max\w+Per(Job|Node)|QOSMin|MaxMemPerLimit|InvalidQOS|NotAllowed"
    r"|not permitted to use|BadConstraints|DependencyNeverSatisfied"
)
FAILED_LAUNCH = re.compile(r"requeued.held|JobHoldMaxRequeue")  # SLURM holds the job until somebody releases it
POLICY = "Job violates accounting/QOS policy (job submit limit, user's size and/or time limits)"
NO_REASON = "it gave no reason"
IN_PROFILE = "under default-resources in the profile"
WAS_STOPPED = "was stopped from outside"  # said of a job that has not failed, and that the next run continues
CURES = {  # by a pattern in the message; the first match counts
    r"configuration source|slurm\.conf|^\S+: No such file|sbatch\W+(No such file|(command )?not found)": (
        "make SLURM's commands work in the shell that starts the driver, for example with `module load slurm`"
    ),
    r"cluster specification|--cluster|invalid cluster": (
        f"set clusters {IN_PROFILE}; `sacctmgr show clusters` lists them"
    ),
    r"accounting storage is disabled|slurmdbd": "set slurm-status-command to squeue in the profile",
    OUTAGE.pattern: "repeat the command when `squeue` answers again",
    FULL_QUEUE.pattern: "lower jobs in the profile, or wait for your other jobs",
    r"time.?limit|wall": "set max_runtime for this partition in partitions.yaml",
    r"mem.per.(cpu|core)|memory.per.(cpu|core)|MemPerLimit|--mem\b": (
        f"set mem_mb_per_cpu {IN_PROFILE}, to the memory per core that your site allows"
    ),
    r"memory|M(ax|in)Mem": "lower jobs.memory, or set max_mem_mb for this partition in partitions.yaml",
    r"gres|gpu.alloc|--gpus": f"set gres or gpu_model {IN_PROFILE}, as `sinfo -o %G` shows them",
    r"M(ax|in)Cpu|cpu count|cpus.per|processors": "set max-threads in the profile, or cpus_per_task for this rule",
    r"qos|quality.of.service": f"set qos {IN_PROFILE}; `sacctmgr show assoc user=$USER` lists yours",
    r"account|project": f"set slurm_account {IN_PROFILE}; `sacctmgr show assoc user=$USER` lists yours",
    r"feature|constraint": f"set constraint {IN_PROFILE}, as `sinfo -o %f` shows them",
    r"reservation": "correct slurm-reservation in the profile",
    r"node configuration|PartitionConfig": (
        "fit gres, gpu_model, max-threads and partitions.yaml in the profile to `scontrol show partition`"
    ),
    r"partition": "write the partitions that you may use into partitions.yaml; `sinfo -s` lists them",
    r"unrecognized option|invalid option|licen[sc]e|dependency": "correct slurm_extra in the profile",
}
START_CURES = {  # by a pattern in the output of a job that could not start; the first match counts
    r"No module named 'encodings'": "unset PYTHONHOME for the jobs, or unload the module that sets it",
    r"Errno \d+\].*(/\.cache|source-cache)": "set XDG_CACHE_HOME to a folder that the jobs can write to",
    r"ImportError|ModuleNotFoundError": "repair the job's Python environment, and check whether PYTHONPATH hides it",
}


def is_outage(message: str) -> bool:
    """Whether a message is about a controller that is busy or away, and not about the request."""
    return bool(OUTAGE.search(message))


def cure_for(message: str, default: str = "compare the profile with your site's rules for jobs") -> str:
    """What a user can do about a message of SLURM."""
    specific = message.replace(POLICY, "")  # it follows the name of any limit
    return next((cure for pattern, cure in CURES.items() if re.search(pattern, specific, re.IGNORECASE)), default)


def one_line(text: str) -> str:
    """The different lines of a command's output in one, short enough for a summary."""
    lines = dict.fromkeys(line.removeprefix("sbatch: error:").strip(" .") for line in text.splitlines())
    return "; ".join(filter(None, lines)).replace(":;", ":")[:600] or NO_REASON


def with_start_cure(cause: str, output: str) -> str:
    """Append the cure that fits the output of a job that could not start, if there is one."""
    return next((f"{cause}; {cure}" for pattern, cure in START_CURES.items() if re.search(pattern, output)), cause)


def refusal_in(report: str) -> str:
    """The words of sbatch, or of the plug-in itself, in the plug-in's report of a failed submission."""
    if quoted := re.search(r"The error message was '(.*?)'\.\n    sbatch call:", report, re.DOTALL):
        return one_line(quoted[1])
    if option := re.search(r"--(\S+) option is not allowed in the 'slurm_extra'", report):
        return f"slurm_extra must not set the {option[1].replace('-', ' ')}"
    return one_line(report.removeprefix("Job submission failed with exception: "))
