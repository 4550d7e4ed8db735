"""The machine and its terminal: what differs between operating systems, threads, processes and progress bars."""
