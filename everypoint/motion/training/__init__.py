"""What trainings share: the loop, the optimiser, schedules, the draw of pairs, and the trainer for long tracks."""
