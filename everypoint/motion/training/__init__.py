"""What the training of all models shares: the loop, the optimiser, schedules, and the draw of pairs."""
