"""The machine and its terminal: what differs between operating systems, and progress bars."""
