"""Writes the default configuration, its schema and its page from the option classes."""
