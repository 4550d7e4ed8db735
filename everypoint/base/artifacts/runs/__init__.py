"""What a run records beside its results: events, notes, logs, options, and results that are set aside."""
