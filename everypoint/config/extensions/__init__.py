"""How the plug-ins that options name are found, and how an edit of their code or of a motion model is noticed."""
