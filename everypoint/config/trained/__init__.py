"""Options of trained trackers and plug-ins."""
