"""Plug-ins that options name: how they are found, and how an edit of their code is noticed."""
