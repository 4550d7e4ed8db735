"""What jobs request of SLURM (``needs``), where they run (``placement``), and what a run takes (``estimate``)."""
