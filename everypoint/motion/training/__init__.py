"""What the training of all models shares: the loop, the optimiser, batches, schedules, and training on long tracks."""
