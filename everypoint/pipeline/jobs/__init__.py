"""How a job behaves: its log and failures, locks, signals of SLURM, devices and memory."""
