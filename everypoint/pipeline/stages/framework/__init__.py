"""How stages are declared, found and run. Begin with ``declaration``."""
